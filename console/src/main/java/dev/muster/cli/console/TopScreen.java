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
 * The screen of {@code muster top}: the run above, a list below, and the last message. Knows no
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
  private int selectedRow;
  private int first; // row of the list that is on top
  private boolean left;
  private String statusLine = "";
  private List<String> text = List.of(); // shown in the place of the list
  private Order unconfirmed; // the order that waits for a yes

  /** An order that only reads: {@link #shows} gets the answer. */
  public static final String STACK = "stack";

  private enum Shown {
    RANKS,
    NODES,
    EVENTS
  }

  /** An action that the user has requested; {@code target} is named as on the dashboard. */
  public record Order(String act, String target) {}

  /** Whether the user has quit. */
  public boolean left() {
    return left;
  }

  /** Shows a message until the next key. */
  public void says(String text) {
    statusLine = text;
  }

  /** Shows a text in the place of the list until Tab or Escape is pressed. */
  public void shows(String longText) {
    text = longText.lines().toList();
    selectedRow = 0;
  }

  /** Handles a key, and returns an order once it needs no further confirmation. */
  public Optional<Order> pressed(TopKeys key, RunView view) {
    statusLine = "";
    var before = unconfirmed;
    unconfirmed = null;
    switch (key) {
      case UP -> selectedRow--;
      case DOWN -> selectedRow++;
      case PAGE_UP -> selectedRow -= PAGE;
      case PAGE_DOWN -> selectedRow += PAGE;
      case NEXT_LIST -> {
        text = List.of();
        list = Shown.values()[(list.ordinal() + 1) % Shown.values().length];
        selectedRow = 0;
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
    unconfirmed = offer.map(each -> new Order(each.act(), each.target())).orElse(null);
    statusLine =
        offer
            .map(each -> "y: yes. " + each.question() + cost)
            .orElse("That is not possible for this run now.");
  }

  private Optional<JobMXBean.RankRow> rank(RunView view) {
    var ranks = view.job() == null ? List.<JobMXBean.RankRow>of() : view.job().ranks();
    if (list != Shown.RANKS || !text.isEmpty() || selectedRow >= ranks.size()) {
      statusLine = "Select a rank first.";
      return Optional.empty();
    }
    return Optional.of(ranks.get(Math.max(0, selectedRow)));
  }

  private Optional<Order> stack(RunView view) {
    return rank(view).map(rank -> new Order(STACK, rank.worker()));
  }

  private void kill(RunView view) {
    rank(view).ifPresent(rank -> ask(Offer.ofRank(view, rank), " " + Offer.costOfRank(view)));
  }

  private void drain(RunView view) {
    if (list != Shown.NODES || selectedRow >= view.nodes().size()) {
      statusLine = "Select a node first (Tab).";
      return;
    }
    var node = view.nodes().get(Math.max(0, selectedRow));
    boolean isUp = view.job() != null && node.state().startsWith("U");
    ask(isUp ? Optional.of(Offer.ofNode(view, node, Offer.upSlots(view))) : Optional.empty(), "");
  }

  /** Returns the screen's lines, cut to its rows and columns. */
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
      selectedRow = Math.clamp(selectedRow, 0, Math.max(0, rows.size() - 1));
      first = Math.clamp(first, Math.max(0, selectedRow - room + 1), selectedRow);
      for (int i = first; i < first + room; i++) {
        lines.add(i < rows.size() ? (i == selectedRow ? "> " : "  ") + rows.get(i) : "");
      }
      lines.add("");
      lines.add(statusLine.isEmpty() ? KEYS : statusLine);
    }
    return lines.stream().map(line -> TerminalText.fit(plain(line), size.columns())).toList();
  }

  /** Names and messages come from other programs, and must not move the cursor. */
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

  /** Returns the shares of time: the productive share first, then the largest losses. */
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
          Figures.format("  %-16s %-5s %7s %9s  %s", "NODE", "STATE", "SLOTS", "BEAT AGE", "NOTE");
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

  /** Returns the part of a rank's step time that waits for other ranks, or the remainder. */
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
                "%-16s %-5s %3d/%-3d %9s  %s",
                node.node(),
                node.word(),
                node.workers(),
                node.slots(),
                Double.isFinite(node.beatAgeSeconds())
                    ? Figures.format("%.1f s", node.beatAgeSeconds())
                    : "-",
                node.note()))
        .toList();
  }
}
