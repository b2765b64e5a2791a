package dev.muster.cli.process;

import dev.muster.cli.console.EventLines;
import dev.muster.cli.console.ProgressLine;
import dev.muster.cli.console.Screen;
import dev.muster.cli.torchrun.RankOutput;
import dev.muster.master.budget.PeerLoss;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.FolderWatch;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.time.ZoneId;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.TimeUnit;

/**
 * Shows a run: its events, its progress and its ranks' output. The display has its own thread,
 * since a blocked console (a pager, Ctrl-S, a slow link) must not hold up the end of a run.
 */
final class RunDisplay {
  private static final long POLL_NS = TimeUnit.MILLISECONDS.toNanos(100);
  private static final long IDLE_POLL_NS = TimeUnit.MILLISECONDS.toNanos(500);
  private static final long PLAIN_LINE_NS = TimeUnit.SECONDS.toNanos(5);
  private static final long STUCK_NS = TimeUnit.SECONDS.toNanos(5);

  /** Longer than it takes to notice that the node which showed the run is lost. */
  private static final long WITHHELD_NS = TimeUnit.SECONDS.toNanos(4);

  private record Withheld(long atNs, String line) {}

  private final RunFolder folder;
  private final Screen screen;
  private final boolean reportsSteps; // false for an unmanaged command
  private final boolean showsOutput;
  private final RunReader reader;
  private final WorkerOutput output;
  private final AttemptFolders attempts;
  private final AgentNotes notes;
  private final EventLines events;
  private final TakenPortHint takenPort;

  private final long startedNs = System.nanoTime();
  private final LookPace pace;
  private long plainLineDueNs = startedNs + PLAIN_LINE_NS;
  private String awaited = ""; // what the start waits for, as last printed
  private boolean closed;
  private OwnRanks ownRanks; // null: the ranks are known from events
  private FolderWatch watch = FolderWatch.none();
  private volatile boolean showsRun = true;
  private final Queue<Withheld> withheld = new ArrayDeque<>();

  // This object's lock guards all fields below.
  private final Queue<String> pendingLines = new ArrayDeque<>();
  private List<String> lastWords; // null: more is to come
  private boolean skipsRest;
  private boolean done;
  private long aliveNs = startedNs;
  private IOException failure;

  /**
   * Shows nothing before its start.
   *
   * @param worker the job's program: the output of scripts is shown, that of Java trainers is not
   * @param choice which of that output is shown
   * @param attempts the folders in which that output is linked as torchrun has it
   */
  RunDisplay(
      RunFolder folder,
      Screen screen,
      JobSpec.WorkerSpec worker,
      RankOutput choice,
      AttemptFolders attempts) {
    this(folder, screen, worker, choice, attempts, !worker.managed() || worker.ownGroups());
  }

  private RunDisplay(
      RunFolder folder,
      Screen screen,
      JobSpec.WorkerSpec worker,
      RankOutput choice,
      AttemptFolders attempts,
      boolean showsOutput) {
    this.folder = folder;
    this.screen = screen;
    this.pace =
        new LookPace(POLL_NS, screen.terminal() ? IDLE_POLL_NS : 2 * IDLE_POLL_NS, startedNs);
    this.reportsSteps = worker.managed();
    this.showsOutput = showsOutput;
    this.reader = new RunReader(folder);
    this.output = new WorkerOutput(folder, choice, screen);
    this.attempts = attempts;
    this.notes = new AgentNotes(folder);
    this.takenPort = new TakenPortHint(folder);
    this.events = new EventLines(worker.managed(), PeerLoss::in, ZoneId.systemDefault());
  }

  /** Shows events and progress, but not the ranks' output. */
  static RunDisplay withoutOutput(RunFolder folder, Screen screen, JobSpec.WorkerSpec worker)
      throws IOException {
    return new RunDisplay(
        folder, screen, worker, RankOutput.ALL, new AttemptFolders(folder, null), false);
  }

  /** Before the start: takes the ranks from this node's agent, and shows no others. */
  void ofOwnRanks(NodeId node) {
    ownRanks = new OwnRanks(folder, node);
  }

  /** Before the start: reads only the folders in which this watch has seen a change. */
  void watchWith(FolderWatch changes) {
    watch = changes;
    output.watchWith(changes);
  }

  /** Sets whether events and progress are shown, or left to another node. Any thread. */
  void showRun(boolean shown) {
    showsRun = shown;
  }

  /** Before the start: skips the events and the output that an earlier command has shown. */
  void skipOld() throws IOException {
    for (var old = reader.newEvents(); !old.isEmpty(); old = reader.newEvents()) {
      old.forEach(output::members);
    }
    output.skipOld();
    notes.skip();
  }

  void start() {
    Thread.ofPlatform().daemon().name("display").start(this::run);
  }

  /** Shows a line of this command, without waiting for the console. */
  synchronized void say(String line) {
    pendingLines.add(line);
    notifyAll();
  }

  /**
   * Shows all that the run has printed and then these lines, however long the console takes.
   *
   * @param hurried gives up on a console that is stuck, as a user who has stopped the run wants
   * @return false if a signal has ended the wait
   */
  boolean finish(List<String> lines, Interrupts interrupts, boolean hurried)
      throws IOException, InterruptedException {
    end(lines, false);
    while (!await(POLL_NS)) {
      if (interrupts.await(1) != 0) {
        return false;
      }
      if (hurried && stuckNs() > STUCK_NS) {
        break;
      }
    }
    return true;
  }

  /** Skips the rest of the ranks' output, and shows these lines if the console takes them soon. */
  void skipTo(List<String> lines) throws IOException, InterruptedException {
    end(lines, true);
    long sinceNs = System.nanoTime();
    while (!await(POLL_NS) && System.nanoTime() - sinceNs < STUCK_NS) {
      // The console may still take the lines.
    }
  }

  private synchronized void end(List<String> lines, boolean skipsRest) {
    this.lastWords = List.copyOf(lines);
    this.skipsRest |= skipsRest;
    notifyAll();
  }

  /** Waits up to the timeout, and returns whether everything was shown. */
  private synchronized boolean await(long timeoutNs) throws IOException, InterruptedException {
    if (!done) {
      wait(Math.max(1, TimeUnit.NANOSECONDS.toMillis(timeoutNs)));
    }
    if (failure != null) {
      throw failure;
    }
    return done;
  }

  /** Returns for how long the console has been blocked. */
  private synchronized long stuckNs() {
    return System.nanoTime() - aliveNs;
  }

  private void run() {
    try {
      while (!ending()) {
        if (!show()) {
          pause();
        }
      }
      showRest();
    } catch (IOException e) {
      fail(e);
    } catch (RuntimeException e) {
      fail(new IOException("cannot show the run: folder=" + folder.root(), e));
    }
    synchronized (this) {
      done = true;
      notifyAll();
    }
  }

  private synchronized void fail(IOException e) {
    failure = e;
  }

  private synchronized boolean ending() {
    aliveNs = System.nanoTime();
    return lastWords != null;
  }

  private synchronized boolean skips() {
    aliveNs = System.nanoTime();
    return skipsRest;
  }

  private synchronized void pause() {
    try {
      if (lastWords == null && pendingLines.isEmpty()) {
        TimeUnit.NANOSECONDS.timedWait(this, pace.pauseNs(System.nanoTime()));
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  private void showRest() throws IOException {
    watchWith(FolderWatch.none());
    output.last();
    notes.last();
    while (!skips() && show()) {
      // to the end
    }
    if (showsOutput && !closed && !skips()) {
      output.end();
    }
    show();
    screen.settle();
    lastWords().forEach(screen::line);
  }

  private synchronized List<String> lastWords() {
    return lastWords;
  }

  /** Shows new events and output, and returns whether more output may be waiting. */
  private boolean show() throws IOException {
    try {
      return showNews();
    } catch (NoSuchFileException deletedMeanwhile) {
      return false; // the master reports and recreates what is missing
    }
  }

  private boolean showNews() throws IOException {
    for (var event : watch.changed(folder.root()) ? reader.newEvents() : List.<Event>of()) {
      watch.again(folder.root());
      if (ownRanks == null) {
        output.members(event);
      }
      attempts.formed(event);
      if (isAboutRanks(event)) {
        pace.news(System.nanoTime());
      }
      events.of(event).forEach(line -> withheld.add(new Withheld(System.nanoTime(), line)));
      showWithheld();
      takenPort.after(event).ifPresent(screen::line);
    }
    showWithheld();
    if (watch.changed(folder.agents())) {
      notes.expect();
      if (ownRanks != null) {
        ownRanks.tell(output);
      }
    }
    notes.poll().forEach(screen::line);
    for (var line = next(); line != null; line = next()) {
      screen.line(line);
    }
    boolean more = showsOutput && !closed && !skips() && output.poll();
    if (showsRun && (screen.terminal() || System.nanoTime() - plainLineDueNs >= 0)) {
      showProgress(reader.progress());
    }
    noticeClosed();
    return more && !closed;
  }

  /** A node that takes over shows the last events too, which the lost node may have missed. */
  private void showWithheld() {
    if (!showsRun) {
      withheld.removeIf(old -> System.nanoTime() - old.atNs > WITHHELD_NS);
    }
    while (showsRun && !withheld.isEmpty()) {
      screen.line(withheld.remove().line);
    }
  }

  private synchronized String next() {
    return pendingLines.poll();
  }

  /** A closed console does not stop the run, whose output is also in files. */
  private void noticeClosed() {
    if (!closed && screen.closed()) {
      closed = true;
      System.err.println(
          "muster: the output cannot be written any more (a closed pipe or terminal, a"
              + " full disk); the run continues, and its output is in "
              + folder.logs());
    }
  }

  private static boolean isAboutRanks(Event event) {
    return event.topic().startsWith("worker.") || event.topic().startsWith("generation.");
  }

  private void showProgress(Progress progress) {
    if (progress == Progress.NONE) {
      return;
    }
    var line = line(progress);
    screen.live(line);
    if (!screen.terminal() && !screen.midLine() && System.nanoTime() - plainLineDueNs >= 0) {
      plainLineDueNs = System.nanoTime() + PLAIN_LINE_NS;
      if (isNews(progress)) {
        screen.line(line);
      }
    }
  }

  /** A log shows only once what a start waits for, however long that takes. */
  private boolean isNews(Progress progress) {
    if (ProgressLine.starting(progress) && progress.workers() > 0) {
      return false; // the group's own line has been printed
    }
    var before = awaited;
    awaited = ProgressLine.starting(progress) ? ProgressLine.awaited(progress) : "";
    return awaited.isEmpty() || !awaited.equals(before);
  }

  private String line(Progress progress) {
    var seen = progress.seenAt(System.currentTimeMillis());
    return reportsSteps
        ? ProgressLine.text(seen)
        : ProgressLine.plainCommand(seen, (System.nanoTime() - startedNs) / 1e9);
  }
}
