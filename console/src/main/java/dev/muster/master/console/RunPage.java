package dev.muster.master.console;

import dev.muster.master.jmx.HostRow;
import dev.muster.master.jmx.JobMXBean;
import dev.muster.master.jmx.JobStatus;
import dev.muster.master.page.AnomalyText;
import dev.muster.master.page.EventText;
import dev.muster.master.page.Html;
import dev.muster.master.page.OverheadText;
import dev.muster.master.page.PageTemplate;
import dev.muster.master.page.Timeline;
import dev.muster.master.page.TimelineData;
import dev.muster.master.page.UtilizationText;
import dev.muster.master.page.Waterfall;
import dev.muster.master.page.Words;
import dev.muster.protocol.job.ShellLine;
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
 * The page of a run, part by part: as {@code report.html} when it has ended, and while it goes on.
 * Every heading is a finding.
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
  private final PageFragmentCache kept;
  private final LostWorkerOutput words;

  private RunPage(
      RunRecord record,
      RunView view,
      boolean acts,
      PageFragmentCache kept,
      LostWorkerOutput words) {
    this.record = record;
    this.view = view;
    this.acts = acts;
    this.kept = kept;
    this.words = words;
  }

  /**
   * Returns the page of a live run, for a reader who can act on the run.
   *
   * @param kept the fragments cached from the previous page
   */
  static RunPage living(RunRecord record, RunView view, PageFragmentCache kept) {
    return new RunPage(record, view, true, kept, LostWorkerOutput.ASKED_FOR);
  }

  /** {@code report.html}: one file, no script, nothing fetched. */
  public static String report(RunRecord record, RunView view, RunFolder folder) {
    var page = new Html();
    var words = LostWorkerOutput.written(new OutputTail(folder));
    var parts = new RunPage(record, view, false, new PageFragmentCache(), words).parts();
    PageTemplate.open(title(view), page);
    parts.forEach((id, part) -> page.add("<section id=\"{}\">", id).raw(part).raw("</section>"));
    return page.raw("</main></body></html>\n").toString();
  }

  static String title(RunView view) {
    return view.job() == null
        ? view.run()
        : view.run()
            + ": "
            + AnomalyText.state(
                view.job().state().toLowerCase(Locale.ROOT), AnomalyPart.of(view).inDoubt());
  }

  /** Markup by the name of its part, in order. */
  Map<String, String> parts() {
    var parts = new LinkedHashMap<String, String>();
    var newest = view.events().isEmpty() ? "" : view.events().getLast();
    var moment = List.of(PageFragmentCache.moment(record.elapsedNs()), newest);
    parts.put("now", now());
    var anomalies = AnomalyPart.of(view);
    parts.put("anomalies", kept.part("anomalies", anomalies, anomalies::markup));
    parts.put("time", kept.part("time", moment, this::time));
    parts.put("loss", kept.part("loss", view.curve(), this::loss));
    parts.put("timeline", kept.part("timeline", moment, this::timeline));
    parts.put(
        "recoveries",
        kept.part("recoveries", view.recoveries(), () -> RecoveryPart.part(record, view, words)));
    parts.put("predicted", predicted());
    parts.put("ranks", kept.part("ranks", ParticipantsView.of(view), this::ranks));
    parts.put("nodes", kept.part("nodes", ParticipantsView.hosts(view), this::nodes));
    parts.put("checkpoints", checkpoints());
    parts.put("events", kept.part("events", newest, this::events));
    parts.values().removeIf(String::isEmpty);
    return parts;
  }

  private static void heading(String title, String lead, Html page) {
    page.add("<h2>{}</h2><p class=\"lead\">{}</p>", title, lead);
  }

  // ---- how it stands

  private String now() {
    var page = new Html();
    var job = view.job();
    page.add("<p class=\"kicker\">Run <b>{}</b>{}</p>", view.run(), job == null ? "" : fleet(job));
    var inDoubt = AnomalyPart.of(view).inDoubt();
    page.raw(inDoubt.isEmpty() ? "<h1>" : "<h1><mark>In doubt</mark> ");
    page.add("{}</h1>", headline(job));
    var reasons = view.result() == null ? inDoubt : AnomalyText.furtherDoubts(view.result());
    reasons.forEach(reason -> page.add("<p class=\"doubt\">{}</p>", reason));
    page.add("<p class=\"facts\">{}</p>", held(job));
    var result = view.result();
    if (result != null && result.firstCause() != null && !result.firstCause().trace().isEmpty()) {
      page.add(
          "<details><summary>Stack trace</summary><pre>{}</pre></details>",
          result.firstCause().trace());
    }
    if (result != null && result.firstCause() != null) {
      words.of(result.firstCause().worker(), page);
    }
    if (acts && job != null) {
      page.raw("<p class=\"acts\">");
      act("checkpoint", "", "Save checkpoint", page);
      if (paused(job)) {
        act("resume", "", "Resume", page);
      } else if (job.state().equals("RUNNING")) {
        act("pause", "", "Pause…", page);
      }
      act("stop", "", "Stop…", page);
      page.raw("</p>");
    }
    return page.toString();
  }

  /** By an operator, as the master says. */
  private static boolean paused(JobStatus job) {
    return job.stateDetail().startsWith("paused");
  }

  private void act(String what, String target, String label, Html page) {
    page.add("<button data-act=\"{}\" data-target=\"{}\">{}</button> ", what, target, label);
  }

  private String fleet(JobStatus job) {
    return " · generation %d · %s on %s, %s%s"
        .formatted(
            job.generation(),
            Words.plural(job.ranks().size(), "rank"),
            Words.plural(
                job.ranks().stream().map(JobMXBean.RankRow::node).distinct().count(), "node"),
            Words.plural(job.spares(), "spare"),
            UtilizationText.of(job.utilization()).stream()
                .map(" · "::concat)
                .collect(Collectors.joining()));
  }

  private String headline(JobStatus job) {
    var result = view.result();
    if (result != null) {
      return switch (result.state()) {
        case SUCCEEDED -> "Succeeded: " + result.reason();
        case CANCELLED -> "Stopped: " + result.reason();
        default -> "Failed: " + result.reason();
      };
    }
    if (job == null) {
      return "The run has not started yet";
    }
    var steps =
        job.totalSteps() > 0
            ? "step %s of %s".formatted(Words.count(job.step()), Words.count(job.totalSteps()))
            : job.step() > 0 ? "step " + Words.count(job.step()) : "";
    var left =
        Double.isFinite(job.etaSeconds()) && job.totalSteps() > 0 && job.step() < job.totalSteps()
            ? ", %s left".formatted(Words.duration(job.etaSeconds() * 1e9))
            : "";
    String state =
        switch (job.state()) {
          case "RUNNING" -> steps.isEmpty() ? "Running" : "Training";
          case "RECOVERING" -> paused(job) ? "Paused" : "Recovering";
          case "FORMING" -> "Forming a group";
          case "PENDING" -> "Waiting for nodes";
          case "DRAINING" -> "Ending";
          default -> job.state();
        };
    return steps.isEmpty() ? state : state + ": " + steps + left;
  }

  private String held(JobStatus job) {
    var result = view.result();
    if (result != null && result.firstCause() != null) {
      return "First cause: " + result.firstCause().text();
    }
    if (result != null || job == null) {
      return "Ran for " + Words.duration(record.elapsedNs()) + ".";
    }
    if (!job.slowRank().isEmpty()) {
      return job.slowRank();
    }
    return job.state().equals("RUNNING")
        ? "No straggler detected."
        : EventText.detail(job.stateDetail());
  }

  // ---- where the time went

  private String time() {
    var account = record.account();
    if (account.allocated().signum() == 0) {
      return "";
    }
    var page = new Html();
    heading(
        "Goodput: " + Words.percent(view.goodput()),
        "The share of the allocated time that went into committed steps, and where"
            + " the rest went. Times are summed over all slots; a slot runs one worker or"
            + " spare. Goodput leaves out spares that wait beside ranks, as they have no GPU.",
        page);
    page.raw("<div class=\"scroll\">").raw(Waterfall.svg(account)).raw("</div>");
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
        String.format(Locale.ROOT, "Loss %.4f", last.loss()),
        String.format(
            Locale.ROOT,
            "It was %.4f at step %,d; the plot ends at step %,d.",
            first.loss(),
            first.step(),
            last.step()),
        page);
    page.raw("<div class=\"scroll\">").raw(LossPlot.svg(view.curve())).raw("</div>");
    return page.toString();
  }

  private String timeline() {
    var history = record.history();
    if (record.elapsedNs() == 0) {
      return "";
    }
    var page = new Html();
    long faults = history.events().size();
    heading(
        faults == 0 ? "No failures" : Words.plural(faults, "failure"),
        "Since "
            + TIME.format(Instant.ofEpochMilli(view.beganEpochMillis()))
            + ", for "
            + Words.duration(record.elapsedNs())
            + ".",
        page);
    var names = record.nodes();
    var scene =
        new TimelineData("Timeline of the run", record.elapsedNs(), names.size(), 1, names::get);
    page.raw("<div class=\"scroll\">").raw(Timeline.svg(scene, history)).raw("</div>");
    PageTemplate.legend(history, page);
    return page.toString();
  }

  /** Beside what was measured, by the same names. */
  private String predicted() {
    var told = record.predicted();
    if (told == null) {
      return "";
    }
    var page = new Html();
    heading(
        "Predicted and measured",
        "Drill %s, simulated with the same failures and with costs measured on this machine."
            .formatted(told.drill()),
        page);
    page.raw("<div class=\"scroll\"><table class=\"figures\"><thead><tr><th>figure<th>predicted")
        .raw("<th>measured</tr></thead><tbody>");
    for (var figure : told.figures()) {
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

  // ---- who is there

  private String ranks() {
    var job = view.job();
    if (job == null || job.ranks().isEmpty() || view.result() != null) {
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
        act("output", rank.worker(), "Output", page);
        act("stack", rank.worker(), "Stack", page);
        act("replace", rank.worker(), "Replace…", page);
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
    for (var node : view.nodes()) {
      var host = hosts.getOrDefault(node.node(), HostRow.silent(node.node(), Double.NaN));
      page.add(
          "<tr><td>{}<td>{}<td>{}<td>{}<td>{}<td>{}<td>{}<td class=\"note\">{}<td"
              + " class=\"note\">{}",
          node.node(),
          node.slots(),
          node.workers(),
          lastWord(node.beatAgeSeconds()),
          HostHealthText.lease(host),
          HostHealthText.clock(host),
          HostHealthText.memory(host),
          HostHealthText.gpus(host.gpus()),
          (node.state().startsWith("U") ? "" : "down; ") + node.note());
      if (acts && node.state().startsWith("U")) {
        page.raw(" ");
        act("drain", node.node(), "Drain…", page);
      }
      page.raw("</tr>");
    }
    return page.raw("</tbody></table></div>").toString();
  }

  /** Words that stay the same while all is well, so that the page need not change. */
  private static String lastWord(double ageSeconds) {
    if (!Double.isFinite(ageSeconds)) {
      return "–";
    }
    return ageSeconds < ParticipantsView.JUST_NOW_SECONDS
        ? "just now"
        : Words.duration(1e9 * Math.rint(ageSeconds)) + " ago";
  }

  private String checkpoints() {
    var job = view.job();
    if (job == null || job.checkpointStep() <= 0) {
      return "";
    }
    var page = new Html();
    long behind = job.step() - job.checkpointStep();
    heading(
        "Latest checkpoint: step " + Words.count(job.checkpointStep()),
        behind <= 0
            ? "It has the last committed step."
            : view.result() != null
                ? "muster run --resume continues from this step."
                : "%s and %s ago; if all nodes failed now, training would resume from this step."
                    .formatted(
                        Words.plural(behind, "step"),
                        Words.duration(1e9 * Math.rint(job.checkpointAgeSeconds()))),
        page);
    page.add(
        "<p class=\"lead\">Stored in {}. Checksums are verified on load, and by"
            + " <code>{}</code>.</p>",
        record.checkpoints().isEmpty() ? "the run folder" : record.checkpoints(),
        ShellLine.muster("checkpoints", "verify", view.run(), "--deep"));
    return page.toString();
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
          TIME.format(Instant.ofEpochMilli(event.atEpochMillis())),
          event.topic(),
          EventText.of(event));
    }
    return page.raw("</tbody></table></div>").toString();
  }
}
