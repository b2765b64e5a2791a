package dev.muster.master.console;

import dev.muster.master.account.TimeClass;
import dev.muster.master.jmx.HostRow;
import dev.muster.master.page.AnomalyText;
import dev.muster.master.page.EventText;
import dev.muster.master.page.Html;
import dev.muster.master.page.OverheadText;
import dev.muster.master.page.PageTemplate;
import dev.muster.master.page.StandingText;
import dev.muster.master.page.Timeline;
import dev.muster.master.page.TimelineData;
import dev.muster.master.page.Waterfall;
import dev.muster.master.page.Words;
import dev.muster.protocol.run.Condition;
import dev.muster.protocol.run.RunFolder;
import java.time.Instant;
import java.time.ZoneId;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Collectors;

/**
 * The page of a run, part by part: as {@code report.html} when the run has ended, and as the
 * dashboard before. Every heading is a finding.
 */
public final class RunPage {
  private static final int RANKS_MAX = 1000;
  private static final int EVENTS_MAX = 300;
  private static final DateTimeFormatter TIME =
      DateTimeFormatter.ofPattern("uuuu-MM-dd HH:mm:ss", Locale.ROOT)
          .withZone(ZoneId.systemDefault());

  private final RunRecord record;
  private final RunView view;
  private final boolean acts;
  private final PageFragmentCache cache;
  private final LostWorkerOutput words;

  private RunPage(
      RunRecord record,
      RunView view,
      boolean acts,
      PageFragmentCache cache,
      LostWorkerOutput words) {
    this.record = record;
    this.view = view;
    this.acts = acts;
    this.cache = cache;
    this.words = words;
  }

  /**
   * Returns the page of a live run, for a reader who can act on the run.
   *
   * @param cache the fragments cached from the previous page
   */
  static RunPage living(RunRecord record, RunView view, PageFragmentCache cache) {
    return new RunPage(record, view, true, cache, LostWorkerOutput.ASKED_FOR);
  }

  /** Returns the page of a run that has ended, which needs no master any more. */
  static RunPage ended(RunRecord record, RunView view, RunFolder folder) {
    var words = LostWorkerOutput.written(new OutputTail(folder));
    return new RunPage(record, view, false, new PageFragmentCache(), words);
  }

  /** {@code report.html}: one file, no script, nothing fetched. */
  public static String report(RunRecord record, RunView view, RunFolder folder) {
    var page = new Html();
    var parts = ended(record, view, folder).parts();
    PageTemplate.open(title(view), page);
    parts.forEach((id, part) -> page.add("<section id=\"{}\">", id).raw(part).raw("</section>"));
    return page.raw("</main></body></html>\n").toString();
  }

  static String title(RunView view) {
    if (view.job() == null) {
      return view.run();
    }
    var now = view.job().standing();
    var condition = view.result() == null ? now.condition() : Condition.of(view.result().state());
    var state =
        StandingText.word(condition) + (now.notFiniteSince() > 0 ? ", loss not finite" : "");
    return view.run() + ": " + AnomalyText.state(state, AnomalyPart.of(view).inDoubt());
  }

  /** Returns the markup of each part by the part's name, in order. */
  Map<String, String> parts() {
    var parts = new LinkedHashMap<String, String>();
    var newest = view.events().isEmpty() ? "" : view.events().getLast();
    var moment = List.of(PageFragmentCache.moment(record.elapsedNs()), newest);
    var offers = acts ? Offer.ofRun(view) : List.<Offer>of();
    parts.put("now", new FirstScreen(view, words).markup(offers));
    var anomalies = AnomalyPart.of(view);
    parts.put("anomalies", cache.part("anomalies", anomalies, anomalies::markup));
    parts.put("loss", cache.part("loss", view.curve(), this::loss));
    parts.put("time", cache.part("time", moment, this::goodput));
    parts.put("timeline", cache.part("timeline", moment, this::timeline));
    parts.put(
        "recoveries",
        cache.part("recoveries", view.recoveries(), () -> RecoveryPart.part(record, view, words)));
    parts.put("predicted", predicted());
    if (isCurrent()) {
      var state = view.job() == null ? "" : view.job().state();
      parts.put(
          "ranks", cache.part("ranks", List.of(ParticipantsView.of(view), state), this::ranks));
      parts.put(
          "nodes", cache.part("nodes", List.of(ParticipantsView.hosts(view), state), this::nodes));
    }
    parts.put("events", cache.part("events", newest, this::events));
    parts.values().removeIf(String::isEmpty);
    return parts;
  }

  /** Processes and heartbeats say nothing once the run has ended or is silent. */
  private boolean isCurrent() {
    return view.result() == null
        && (view.job() == null || view.job().standing().condition() != Condition.NOT_ANSWERING);
  }

  private static void heading(String title, String lead, Html page) {
    page.add("<h2>{}</h2><p class=\"lead\">{}</p>", title, lead);
  }

  static String time(long epochMillis) {
    return TIME.format(Instant.ofEpochMilli(epochMillis));
  }

  private static void read(String what, String worker, String label, String title, Html page) {
    page.add(
        "<button data-act=\"{}\" data-target=\"{}\" data-title=\"{}\">{}</button> ",
        what,
        worker,
        title,
        label);
  }

  // ---- where the time went

  private String goodput() {
    var account = record.account();
    if (account.allocated().signum() == 0) {
      return "";
    }
    var page = new Html();
    heading(
        "Goodput: " + Words.percent(account.share(TimeClass.PRODUCTIVE)),
        "The share of the allocated time that went into committed steps, and where the rest went."
            + " Times are summed over all GPUs, so a spare beside ranks does not count.",
        page);
    page.raw(Waterfall.markup(account));
    if (view.job() != null && view.job().overhead() != null) {
      page.add(
          "<p>Overhead: {}.</p>", String.join(". ", OverheadText.lines(view.job().overhead())));
    }
    return page.toString();
  }

  private String loss() {
    if (view.curve().size() < 2) {
      return "";
    }
    var page = new Html();
    var first = view.curve().getFirst();
    var last = view.curve().getLast();
    heading(
        String.format(Locale.ROOT, "Loss %s at step %,d", Words.loss(last.loss()), last.step()),
        String.format(
            Locale.ROOT,
            "It was %s at step %,d. The plot has only finite values.",
            Words.loss(first.loss()),
            first.step()),
        page);
    page.raw(LossPlot.svg(view.curve()));
    return page.toString();
  }

  private String timeline() {
    var history = record.history();
    if (record.elapsedNs() == 0) {
      return "";
    }
    var page = new Html();
    long failures = history.events().size();
    heading(
        failures == 0 ? "No failures" : Words.plural(failures, "failure"),
        "From %s to %s.".formatted(time(view.beganEpochMillis()), time(view.updatedEpochMillis())),
        page);
    var names = record.nodes();
    var scene =
        new TimelineData("Timeline of the run", record.elapsedNs(), names.size(), 1, names::get);
    page.raw(Timeline.svg(scene, history));
    PageTemplate.legend(history, page);
    return page.toString();
  }

  /** Returns the table of a drill's predictions next to the measured figures. */
  private String predicted() {
    var prediction = record.predicted();
    if (prediction == null) {
      return "";
    }
    var page = new Html();
    heading(
        "Predicted and measured",
        "Drill %s, simulated with the same failures and with costs measured on this machine."
            .formatted(prediction.drill()),
        page);
    page.raw("<div class=\"scroll\"><table class=\"figures\"><thead><tr><th>figure<th>predicted")
        .raw("<th>measured</tr></thead><tbody>");
    for (var figure : prediction.figures()) {
      page.add(
          "<tr><td>{}<td>{}<td>{}</tr>",
          figure.name(),
          figure(figure.predicted()),
          figure(figure.measured()));
    }
    return page.raw("</tbody></table></div>").toString();
  }

  private static String figure(double value) {
    return Double.isFinite(value) ? Words.digits(value) : "–";
  }

  // ---- ranks and nodes

  private String ranks() {
    var job = view.job();
    if (job == null || job.ranks().isEmpty()) {
      return "";
    }
    var page = new Html();
    heading(
        job.slowRank().isEmpty() ? "Ranks" : "Ranks: one is a straggler",
        job.ranks().size() > RANKS_MAX
            ? "The first " + RANKS_MAX + " of " + Words.count(job.ranks().size()) + "."
            : view.rankTimes().isEmpty()
                ? "Each rank's node, process and memory."
                : "Step time of each rank: compute, data loading, checkpointing, and waiting"
                    + " for other ranks.",
        page);
    var bars = new StepBars(view.rankTimes());
    var bytes = new HashMap<String, Long>();
    view.hosts().forEach(host -> bytes.putAll(host.workerBytes()));
    page.raw("<ul class=\"ranks\">");
    for (var rank : job.ranks().subList(0, Math.min(RANKS_MAX, job.ranks().size()))) {
      page.add(
          "<li><b>{}</b> <span>{}</span> <small>{} {}</small>",
          rank.rank(),
          rank.node(),
          rank.pid() > 0 ? "pid " + rank.pid() : "gone",
          HostHealthText.worker(bytes.getOrDefault(rank.worker(), 0L)));
      page.raw(bars.svg(rank.rank()));
      if (acts && rank.pid() > 0) {
        page.raw(" ");
        read("output", rank.worker(), "Output", "Last output of rank " + rank.rank(), page);
        read("stack", rank.worker(), "Stack", "Thread stacks of rank " + rank.rank(), page);
        Offer.ofRank(view, rank).ifPresent(offer -> FirstScreen.button(offer, page));
      }
      page.raw("</li>");
    }
    return page.raw("</ul>").toString();
  }

  private String nodes() {
    if (view.nodes().isEmpty()) {
      return "";
    }
    var page = new Html();
    var away = view.nodes().stream().filter(node -> !node.state().startsWith("U")).toList();
    var hosts = new HashMap<String, HostRow>();
    view.hosts().forEach(host -> hosts.put(host.node(), host));
    var trouble =
        view.hosts().stream()
            .flatMap(host ->
                HostHealthText.trouble(host.gpus()).map(text -> host.node() + ": " + text).stream())
            .findFirst();
    heading(
        away.isEmpty() && trouble.isPresent()
            ? trouble.get()
            : away.isEmpty()
                ? view.nodes().size() == 1
                    ? "1 node is up"
                    : "All " + Words.plural(view.nodes().size(), "node") + " are up"
                : away.stream().map(node -> node.node()).limit(5).collect(Collectors.joining(", "))
                    + (away.size() > 5 ? " and " + (away.size() - 5) + " more" : "")
                    + (away.size() == 1 ? " is down" : " are down"),
        "",
        page);
    page.raw(
        "<div class=\"scroll\"><table"
            + " class=\"figures\"><thead><tr><th>node<th>slots<th>workers<th>last"
            + " heartbeat<th>lease"
            + "<th>clock offset<th>memory<th class=\"note\">GPUs<th class=\"note\">note"
            + "</tr></thead><tbody>");
    int upSlots = Offer.upSlots(view);
    for (var node : view.nodes()) {
      var host = hosts.getOrDefault(node.node(), HostRow.silent(node.node(), Double.NaN));
      page.add(
          "<tr><td>{}<td>{}<td>{}<td>{}<td>{}<td>{}<td>{}<td class=\"note\">{}<td"
              + " class=\"note\">{}",
          node.node(),
          node.slots(),
          node.workers(),
          heartbeatAge(node.beatAgeSeconds()),
          HostHealthText.lease(host),
          HostHealthText.clock(host),
          HostHealthText.memory(host),
          HostHealthText.gpus(host.gpus()),
          (node.state().startsWith("U") ? "" : "down; ") + node.note());
      if (acts && view.job() != null && node.state().startsWith("U")) {
        FirstScreen.button(Offer.ofNode(view, node, upSlots), page.raw(" "));
      }
      page.raw("</tr>");
    }
    return page.raw("</tbody></table></div>").toString();
  }

  /** Returns a heartbeat's age in words that stay the same for a healthy node, to avoid redraws. */
  private static String heartbeatAge(double ageSeconds) {
    if (!Double.isFinite(ageSeconds)) {
      return "–";
    }
    return ageSeconds < ParticipantsView.JUST_NOW_SECONDS
        ? "just now"
        : Words.duration(1e9 * Math.rint(ageSeconds)) + " ago";
  }

  private String events() {
    var events = new ArrayList<>(view.events());
    if (events.isEmpty()) {
      return "";
    }
    var page = new Html();
    heading(
        "Events",
        "Newest first" + (events.size() > EVENTS_MAX ? "; events.jsonl has all of them." : "."),
        page);
    page.raw("<div class=\"scroll\"><table class=\"events\"><tbody>");
    for (var event : events.reversed().subList(0, Math.min(EVENTS_MAX, events.size()))) {
      page.add(
          "<tr><td><time>{}</time><td>{}<td>{}</tr>",
          time(event.atEpochMillis()),
          event.topic(),
          EventText.of(event));
    }
    return page.raw("</tbody></table></div>").toString();
  }
}
