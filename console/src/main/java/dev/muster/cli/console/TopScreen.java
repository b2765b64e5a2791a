package dev.muster.cli.console;

import dev.muster.cli.console.AlternateScreen.Size;
import dev.muster.master.console.Offer;
import dev.muster.master.console.RunView;
import dev.muster.master.jmx.JobMXBean;
import dev.muster.master.page.AnomalyText;
import dev.muster.master.page.EventText;
import dev.muster.master.page.PlainText;
import java.time.Instant;
import java.time.ZoneId;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;

/**
 * The screen of {@code muster top}: the run above, a list below, and what was said last. Knows no
 * terminal.
 */
public final class TopScreen {
  private static final DateTimeFormatter TIME =
      DateTimeFormatter.ofPattern("HH:mm:ss", Locale.ROOT).withZone(ZoneId.systemDefault());
  private static final String KEYS =
      "↑↓ select  Tab lists  t stack  k kill  d drain  s save  p pause  x stop  q quit";
  private static final int LOSSES_MAX = 4;
  private static final int ANOMALY_LINES_MAX = 3;
  private static final int PAGE = 10;

  private Shown list = Shown.RANKS;
  private int chosen;
  private int first; // row of the list that is on top
  private boolean left;
  private String said = "";
  private List<String> text = List.of(); // shown in the place of the list
  private Order asked; // waits for a yes

  /** An order that only reads: {@link #shows} gets the answer. */
  public static final String STACK = "stack";

  private enum Shown {
    RANKS,
    NODES,
    EVENTS
  }

  /** What the user wants done; {@code target} as the page of the run names it. */
  public record Order(String act, String target) {}

  /** Whether the user has quit. */
  public boolean left() {
    return left;
  }

  /** Shown until the next key. */
  public void says(String text) {
    said = text;
  }

  /** Shown in the place of the list until Tab or Escape is pressed. */
  public void shows(String longText) {
    text = longText.lines().toList();
    chosen = 0;
  }

  /** A key; an order is given only after a yes. */
  public Optional<Order> pressed(TopKeys key, RunView view) {
    said = "";
    var before = asked;
    asked = null;
    switch (key) {
      case UP -> chosen--;
      case DOWN -> chosen++;
      case PAGE_UP -> chosen -= PAGE;
      case PAGE_DOWN -> chosen += PAGE;
      case NEXT_LIST -> {
        text = List.of();
        list = Shown.values()[(list.ordinal() + 1) % Shown.values().length];
        chosen = 0;
      }
      case YES -> {
        return Optional.ofNullable(before);
      }
      case SAVE -> {
        return offered(view, "save");
      }
      case STACK -> {
        return stack(view);
      }
      case PAUSE -> {
        return offered(view, "pause|resume");
      }
      case KILL -> kill(view);
      case DRAIN -> drain(view);
      case STOP -> {
        return offered(view, "stop");
      }
      case QUIT -> {
        left = before == null && text.isEmpty();
        text = List.of();
      }
      default -> {} // redrawn
    }
    return Optional.empty();
  }

  /** Returns the order if it needs no confirmation. */
  private Optional<Order> offered(RunView view, String acts) {
    var offer = Offer.ofRun(view).stream().filter(each -> each.act().matches(acts)).findAny();
    if (offer.isPresent() && offer.get().question().isEmpty()) {
      return Optional.of(new Order(offer.get().act(), ""));
    }
    ask(offer, "");
    return Optional.empty();
  }

  private void ask(Optional<Offer> offer, String cost) {
    asked = offer.map(each -> new Order(each.act(), each.target())).orElse(null);
    said =
        offer
            .map(each -> "y: yes. " + each.question() + cost)
            .orElse("That is not possible for this run now.");
  }

  private Optional<JobMXBean.RankRow> rank(RunView view) {
    var ranks = view.job() == null ? List.<JobMXBean.RankRow>of() : view.job().ranks();
    if (list != Shown.RANKS || !text.isEmpty() || chosen >= ranks.size()) {
      said = "Select a rank first.";
      return Optional.empty();
    }
    return Optional.of(ranks.get(Math.max(0, chosen)));
  }

  private Optional<Order> stack(RunView view) {
    return rank(view).map(rank -> new Order(STACK, rank.worker()));
  }

  private void kill(RunView view) {
    rank(view).ifPresent(rank -> ask(Offer.ofRank(view, rank), " " + Offer.costOfRank(view)));
  }

  private void drain(RunView view) {
    if (list != Shown.NODES || chosen >= view.nodes().size()) {
      said = "Select a node first (Tab).";
      return;
    }
    var node = view.nodes().get(Math.max(0, chosen));
    boolean isUp = view.job() != null && node.state().startsWith("U");
    ask(isUp ? Optional.of(Offer.ofNode(view, node, Offer.upSlots(view))) : Optional.empty(), "");
  }

  /** At most as many as there are rows, none longer than there are columns. */
  public List<String> lines(RunView view, Size size) {
    var lines = new ArrayList<String>();
    head(view, lines);
    var rows = rows(view);
    boolean paper = size.rows() == Integer.MAX_VALUE;
    lines.add("");
    lines.add(title(view));
    if (paper) {
      rows.forEach(row -> lines.add("  " + row));
    } else {
      int room = Math.max(1, size.rows() - lines.size() - 2);
      chosen = Math.clamp(chosen, 0, Math.max(0, rows.size() - 1));
      first = Math.clamp(first, Math.max(0, chosen - room + 1), chosen);
      for (int i = first; i < first + room; i++) {
        lines.add(i < rows.size() ? (i == chosen ? "> " : "  ") + rows.get(i) : "");
      }
      lines.add("");
      lines.add(said.isEmpty() ? KEYS : said);
    }
    return lines.stream().map(line -> TerminalText.fit(plain(line), size.columns())).toList();
  }

  /** Names and messages are others' text: none of it may move the cursor. */
  private static String plain(String text) {
    return PlainText.line(text).replace('\t', ' ');
  }

  private static void head(RunView view, List<String> lines) {
    var job = view.job();
    if (job == null) {
      lines.add("run " + view.run() + "  no job yet");
      return;
    }
    lines.addAll(JobLines.of(view.run(), job));
    lines.add("time  " + time(view));
    if (!job.inDoubt().isEmpty()) {
      lines.add("in doubt  " + job.inDoubt().getLast());
    }
    if (!job.anomalies().isEmpty()) {
      lines.add("anomalies  " + AnomalyText.counts(job.anomalyCounts()));
      AnomalyText.lines(job.anomalies(), 1).stream()
          .limit(ANOMALY_LINES_MAX)
          .forEach(line -> lines.add("  " + line));
    }
  }

  /** Productive first, then what cost most. */
  private static String time(RunView view) {
    if (view.allocatedSlotSeconds() <= 0) {
      return "-";
    }
    var lost =
        view.slotSeconds().entrySet().stream()
            .filter(one -> !one.getKey().equals("productive"))
            .sorted(Map.Entry.<String, Double>comparingByValue(Comparator.reverseOrder()))
            .limit(LOSSES_MAX)
            .map(one -> share(one.getKey(), one.getValue(), view))
            .collect(Collectors.joining("  "));
    return share("goodput", view.slotSeconds().getOrDefault("productive", 0.0), view) + "  " + lost;
  }

  private static String share(String name, double seconds, RunView view) {
    return Figures.format("%s %.1f %%", name, 100 * seconds / view.allocatedSlotSeconds());
  }

  // ---- the list

  private String title(RunView view) {
    if (!text.isEmpty()) {
      return "  Thread stacks; q to go back";
    }
    return switch (list) {
      case RANKS ->
          Figures.format(
              "  %4s  %-12s %-12s %8s %9s %5s %7s %7s",
              "RANK", "WORKER", "NODE", "PID", "STEP", "LAG", "OWN ms", "WAIT ms");
      case NODES ->
          Figures.format("  %-16s %-3s %7s %9s  %s", "NODE", "ST", "SLOTS", "BEAT AGE", "NOTE");
      case EVENTS -> "  EVENTS, newest first (" + view.events().size() + ")";
    };
  }

  private List<String> rows(RunView view) {
    if (!text.isEmpty()) {
      return text;
    }
    return switch (list) {
      case RANKS -> view.job() == null ? List.of() : ranks(view);
      case NODES -> nodes(view);
      case EVENTS ->
          view.events().reversed().stream()
              .map(event ->
                  TIME.format(Instant.ofEpochMilli(event.atEpochMillis()))
                      + "  "
                      + EventText.of(event))
              .toList();
    };
  }

  private static List<String> ranks(RunView view) {
    var times = new HashMap<Integer, Map<String, Double>>();
    view.rankTimes().forEach(time -> times.put(time.rank(), time.stepMs()));
    return view.job().ranks().stream()
        .map(rank ->
            Figures.format(
                "%4d  %-12s %-12s %8d %9d %5s %7s %7s",
                rank.rank(),
                rank.worker(),
                rank.node(),
                rank.pid(),
                rank.step(),
                rank.lagSteps() < 0 ? "-" : rank.lagSteps(),
                ms(times.get(rank.rank()), false),
                ms(times.get(rank.rank()), true)))
        .toList();
  }

  /** What a step of a rank goes on: waiting for others, or all else. */
  private static String ms(Map<String, Double> stepMs, boolean waiting) {
    return stepMs == null
        ? "-"
        : Figures.ms(
            stepMs.entrySet().stream()
                .filter(one -> one.getKey().equals("wait") == waiting)
                .mapToDouble(Map.Entry::getValue)
                .sum());
  }

  private static List<String> nodes(RunView view) {
    return view.nodes().stream()
        .map(node ->
            Figures.format(
                "%-16s %-3s %3d/%-3d %9s  %s",
                node.node(),
                node.state(),
                node.workers(),
                node.slots(),
                Double.isFinite(node.beatAgeSeconds())
                    ? Figures.format("%.1f s", node.beatAgeSeconds())
                    : "-",
                node.note()))
        .toList();
  }
}
