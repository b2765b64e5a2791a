package dev.muster.cli.process;

import dev.muster.cli.RecentChanges;
import dev.muster.cli.console.Screen;
import dev.muster.cli.console.Summary;
import dev.muster.cli.rendezvous.Membership;
import dev.muster.cli.rendezvous.NodeAddress;
import dev.muster.cli.rendezvous.Outcome;
import dev.muster.cli.rendezvous.Round;
import dev.muster.cli.scheduler.BadNodes;
import dev.muster.cli.torchrun.RankOutput;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.EventTail;
import dev.muster.protocol.run.FolderWatch;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/**
 * The output of a node of a named run: always the output of its own ranks, and the run's events and
 * progress while it runs a master. If all nodes print into one log, only one of them shows the run.
 */
public final class NodeConsole {
  private final NodeFolder files;
  private final SupervisorConsole console;
  private final Screen screen;
  private final RankOutput choice;
  private final Path logs;
  private final List<String> header;
  private final boolean sharedLog;
  private RunDisplay display; // null before the node has joined
  private Round shown;
  private String launch;
  private boolean first;

  /**
   * Prints nothing yet.
   *
   * @param logs where the ranks' logs are linked as torchrun has them; null for nowhere
   * @param sharedLog whether the output of all nodes goes to one place, as under srun
   */
  public NodeConsole(
      NodeFolder files,
      SupervisorConsole console,
      RankOutput choice,
      Path logs,
      List<String> header,
      boolean sharedLog) {
    this.files = files;
    this.console = console;
    this.screen = console.screen();
    this.choice = choice;
    this.logs = logs;
    this.header = header;
    this.sharedLog = sharedLog;
  }

  /** Starts to show a folder that is prepared, before any process writes into it. */
  void open(Membership place, NodeAddress own) throws IOException {
    launch = own.launch();
    var folder = files.folder();
    var opened =
        new RunDisplay(
            folder, screen, files.job().job().worker(), choice, new AttemptFolders(folder, logs));
    opened.ofOwnRanks(files.node());
    opened.watchWith(new FolderWatch(files.nodes()));
    opened.skipOld();
    if (showsRun(place)) {
      header.forEach(screen::line);
    }
    var round = place.record().round();
    screen.line(
        "run      %s, node %s: %s"
            .formatted(
                place.record().name(),
                files.node(),
                opened(place) ? round.reason() : "joining the masters on " + on(round)));
    shown = round;
    opened.showRun(showsRun(place));
    console.show(opened);
    display = opened;
  }

  void follow(Membership place) {
    display.showRun(showsRun(place));
    first = place.first();
    var round = place.record().round();
    boolean seated = !place.seat().isEmpty();
    if (round.number() != shown.number()) {
      if (place.first() || !sharedLog) {
        say(
            "new masters (round %d) on %s: %s"
                .formatted(round.number(), on(round), round.reason()));
      }
    } else if (seated
        && !round.holders().get(place.seat()).equals(shown.holders().get(place.seat()))) {
      say("node %s now runs one of the three masters".formatted(files.node()));
    }
    shown = round;
  }

  private static boolean opened(Membership place) {
    return place.record().round().holders().keySet().iterator().next().equals(place.seat());
  }

  private static String on(Round round) {
    var names = round.holders().values().stream().map(NodeAddress::name).toList();
    return String.join(", ", names) + (names.size() < round.size() ? " and others" : "");
  }

  private boolean showsRun(Membership place) {
    return place.first() || !sharedLog && !place.seat().isEmpty();
  }

  /** Prints a line without waiting for the console once the run is shown. Any thread. */
  void say(String line) {
    console.say(line);
  }

  /** Returns this node's final lines about a run that has ended. */
  List<String> lastLines(Outcome outcome, int exitCode) throws IOException {
    boolean repeated = sharedLog && display != null && !summarizes(outcome);
    if (repeated) {
      return List.of();
    }
    var lines = new ArrayList<>(summary(outcome, exitCode, files.home(), managed()));
    if (sharedLog && display != null) {
      var events = new ArrayList<Event>();
      new EventTail(files.folder().events()).readAll(events::add);
      BadNodes.line(events).ifPresent(lines::add);
    }
    return lines;
  }

  /**
   * Returns whether this node prints the summary. Among nodes that share a log, the one that
   * recorded the outcome does; if none of them recorded it, the first does.
   */
  private boolean summarizes(Outcome outcome) {
    var ofThisLog =
        shown.holders().values().stream()
            .filter(holder -> holder.launch().equals(launch))
            .map(NodeAddress::name)
            .toList();
    var own = files.node().name();
    return ofThisLog.contains(outcome.node()) || outcome.node().equals(own)
        ? outcome.node().equals(own)
        : first || ofThisLog.isEmpty();
  }

  /** Returns the summary of a named run. */
  public static List<String> summary(Outcome outcome, int exitCode, Path home, boolean managed) {
    var folder = home.toAbsolutePath().toString();
    var lines =
        Summary.lines(
            outcome.result(), exitCode, folder, managed, "the same command resumes the run");
    return RecentChanges.addTo(lines, outcome.result(), folder);
  }

  private boolean managed() {
    return files.job().job().worker().managed();
  }
}
