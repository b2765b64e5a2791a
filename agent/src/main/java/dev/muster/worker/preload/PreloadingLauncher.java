package dev.muster.worker.preload;

import dev.muster.protocol.Exit;
import dev.muster.protocol.job.NonUtf8Arguments;
import dev.muster.protocol.run.ParentFile;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.worker.process.LaunchSpec;
import dev.muster.worker.process.ProcessLauncher;
import dev.muster.worker.process.Subreaper;
import dev.muster.worker.process.WorkerLauncher;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Starts ranks of Python scripts by forking a parent that has imported their modules, and all other
 * processes as {@link ProcessLauncher} does.
 *
 * <p>The first start of a script is the usual one, and one of its ranks records its imports. If a
 * parent fails in any way, its ranks are started the usual way, within a limited time and once: a
 * forked rank begins only when it is told to, and it is told only if no other process was started
 * in its place.
 */
public final class PreloadingLauncher implements WorkerLauncher {
  private static final Logger LOG = LoggerFactory.getLogger(PreloadingLauncher.class);
  private static final long LOOK_MS = 500;
  private static final long RARE_LOOK_MS = 5_000;
  private static final long SETTLE_MS = 2_000; // the ranks of a restart have been forked by then
  private static final long YIELD_MS = 20_000; // of the two minutes that a spare has to start
  static final double LOADING_SECONDS_MIN = 30;
  private static final double LOADING_SECONDS_MAX = 90;
  private static final double LOADING_TIMES = 5;
  private static final long BIRTH_SECONDS = 10;
  private static final int FAILURES_MAX = 3;
  private static final int ATTEMPTS_MAX = 12; // each finds modules that cannot be shared

  /**
   * The launcher's files.
   *
   * @param hook folder of the Python side
   * @param socket a short prefix for the names of sockets
   * @param files the prefix for the names of the run's files
   */
  public record Places(Path hook, Path socket, Path files) {}

  /** A rank that is to be started. */
  private record Start(LaunchSpec spec, Listener listener, PythonCommand command) {}

  private final ProcessLauncher processes;
  private final Places places;
  private final Consumer<String> notes;
  private final double loadingSecondsMin;
  private final ScheduledExecutorService executor =
      Executors.newSingleThreadScheduledExecutor(
          Thread.ofPlatform().daemon().name("preload").factory());

  private volatile String shared = ""; // the profile of the newest parent that was ready

  // Only the executor's thread uses the fields below.
  private final Set<String> noted = new HashSet<>();
  private final List<Start> waiting = new ArrayList<>();
  private final Map<String, Start> ordered = new LinkedHashMap<>();
  private final ImportTracker tracker;
  private RankSpare pendingSpare; // waits for an idle parent, or for its fork
  private boolean isSpareOrdered;
  private ForkParent parent;
  private boolean ready;
  private boolean doomed; // the parent will end without forking
  private boolean extended; // the parent has been ready before
  private boolean explained; // the console has had its line on what is not preloaded
  private Start newest;
  private String off = ""; // why no rank is forked; empty: ranks are forked
  private int parents;
  private int failures;
  private int attempts;
  private boolean closing;
  private boolean starting; // ranks are on their way to a first step, and need the cores
  private boolean training; // a process that starts now is a spare

  /**
   * Forks nothing yet.
   *
   * @param processes is closed with this launcher
   * @param environment where the user's cache is found
   * @param notes takes messages for the user, a line each
   */
  public PreloadingLauncher(
      ProcessLauncher processes,
      Places places,
      Map<String, String> environment,
      Consumer<String> notes) {
    this(processes, places, environment, notes, LOADING_SECONDS_MIN);
  }

  PreloadingLauncher(
      ProcessLauncher processes,
      Places places,
      Map<String, String> environment,
      Consumer<String> notes,
      double loadingSecondsMin) {
    this.loadingSecondsMin = loadingSecondsMin;
    this.processes = processes;
    this.places = places;
    this.tracker = new ImportTracker(ImportProfileCache.ofUser(environment), places.files);
    this.notes = notes;
  }

  @Override
  public void start(LaunchSpec spec, Listener listener) {
    if (!spec.preload()) {
      processes.start(spec, listener);
      return;
    }
    try {
      executor.execute(() -> begin(new Start(spec, listener, PythonCommand.of(spec.command()))));
    } catch (RejectedExecutionException closed) {
      listener.startFailed("the agent ends");
    }
  }

  /**
   * Forks the spare as soon as a parent is ready and no rank waits, unless a newer spare comes
   * first.
   */
  public void fork(RankSpare spare) {
    post(() -> {
      pendingSpare = spare;
      isSpareOrdered = false;
      serveSpare();
    });
  }

  private void serveSpare() {
    boolean idle = ready && waiting.isEmpty() && ordered.isEmpty();
    if (idle
        && pendingSpare != null
        && !pendingSpare.isEnded
        && !isSpareOrdered
        && parent.fits(pendingSpare.spec)) {
      isSpareOrdered = true;
      try {
        pendingSpare.order(parent);
      } catch (IOException e) {
        failed("" + e);
      }
    }
  }

  /** Has a parent import the modules of earlier runs or other nodes, before any rank waits. */
  @Override
  public void expect(LaunchSpec spec, String imports) {
    if (spec.preload()) {
      post(() -> prepare(new Start(spec, null, PythonCommand.of(spec.command())), imports));
    }
  }

  @Override
  public String imports() {
    return shared;
  }

  @Override
  public void training(boolean steps) {
    post(() -> {
      training = steps;
      starting = !steps;
      if (steps) {
        tracker.digest();
        catchUp();
      } else if (parent != null) {
        waiting.forEach(this::urge);
      }
    });
  }

  private void prepare(Start like, String imports) {
    boolean hasStartedRanks = newest != null && newest.listener != null;
    if (closing || hasStartedRanks || !off.isEmpty() || !unable(like).isEmpty()) {
      return;
    }
    boolean isOutdated = tracker.outdatedBy(like.spec, like.command);
    isOutdated |= tracker.adopt(imports);
    newest = like;
    if (!tracker.learnt().nothing() && (isOutdated || parent == null || !parent.fits(like.spec))) {
      make(false);
    }
  }

  private void begin(Start start) {
    if (closing) {
      start.listener.startFailed("the agent ends");
      return;
    }
    if (off.isEmpty()) {
      off = unable(start);
    }
    if (!off.isEmpty()) {
      usual(start);
      return;
    }
    if (tracker.outdatedBy(start.spec, start.command)) {
      attempts = 0;
      dismiss();
      startAll();
    }
    newest = start;
    if (tracker.learnt().nothing()) {
      learn(start);
      return;
    }
    waiting.add(start);
    if (parent == null || !parent.fits(start.spec) || parent.missesChangesOf(tracker.learnt())) {
      make(training);
    }
    if (ready) {
      serve();
    } else if (doomed || parent == null) {
      startAll();
    } else if (training) {
      later(YIELD_MS, () -> urge(start));
    } else {
      urge(start);
    }
  }

  /** The parent imports at the usual priority for this rank, and within a limited time. */
  private void urge(Start start) {
    if (parent == null || !waiting.contains(start)) {
      return;
    }
    parent.hurry();
    limitWait(start, patienceMs());
  }

  /** The parent's waits for a core do not count, because a new process would have them too. */
  private void limitWait(Start start, long leftMs) {
    var awaited = parent;
    long starvedBeforeMs = awaited.starvedMs();
    later(
        leftMs,
        () -> {
          if (!waiting.contains(start)) {
            return;
          }
          long starvedMs = awaited == parent ? awaited.starvedMs() - starvedBeforeMs : 0;
          if (starvedMs > LOOK_MS) {
            limitWait(start, starvedMs);
          } else {
            failed("it has not imported all within " + patienceMs() / 1000 + " s");
          }
        });
  }

  /** Returns how long a rank waits at most for a parent's imports. */
  private long patienceMs() {
    double seconds = tracker.learnt().seconds() * LOADING_TIMES;
    return (long) (Math.clamp(seconds, loadingSecondsMin, LOADING_SECONDS_MAX) * 1000);
  }

  /** Returns why this command cannot be forked here; empty if it can. */
  private String unable(Start start) {
    if (!start.command.forkable()) {
      return start.command.problem();
    }
    if (!processes.ownGroups() || !Subreaper.adopt()) {
      return "this system does not let an agent take over forked processes";
    }
    return "";
  }

  private void usual(Start start) {
    processes.start(start.spec, start.listener);
  }

  /** Starts a rank without a parent; one such rank records its imports. */
  private void learn(Start start) {
    var learner = learnerFor(start);
    if (learner == null) {
      usual(start);
      return;
    }
    var environment = new HashMap<>(start.spec.environment());
    environment.merge("PYTHONPATH", places.hook.toString(), (users, ours) -> ours + ":" + users);
    environment.put("MUSTER_PRELOAD", "learn:" + learner.file());
    processes.start(start.spec.with(environment), new Learning(start.listener, learner));
  }

  /**
   * Returns the recording for this rank's imports; null if the rank records none. All processes of
   * Muster's launcher record, because any of them may become a spare, which runs only a part of the
   * script.
   */
  private ImportRecordingRank learnerFor(Start start) {
    var learner = tracker.newLearner();
    if (learner == null) {
      return start.command.launched() ? tracker.joinLearner() : null;
    }
    later(LOOK_MS, () -> look(learner));
    return learner;
  }

  /** Polls the rank that records its imports, for as long as the profile learns from it. */
  private void look(ImportRecordingRank learner) {
    if (closing || !tracker.learnsFrom(learner)) {
      return;
    }
    boolean idle = waiting.isEmpty() && ordered.isEmpty();
    if (idle && learner.calm() && off.isEmpty()) {
      if (tracker.digest() || parent != null) {
        catchUp();
      }
    }
    later(learner.dormant() ? RARE_LOOK_MS : LOOK_MS, () -> look(learner));
  }

  /** Has a parent import the modules in the profile, unless that would delay a first step. */
  private void catchUp() {
    boolean idle = waiting.isEmpty() && ordered.isEmpty();
    if (starting || closing || !idle || !off.isEmpty() || tracker.learnt().nothing()) {
      return;
    }
    if (parent == null ? begun() : parent.missesChangesOf(tracker.learnt())) {
      make(true);
    } else {
      extend();
    }
  }

  /** Whether the script has run. Muster's launcher imports PyTorch, and then waits for a group. */
  private boolean begun() {
    var command = newest.command;
    return !command.launched() || command.module() || !tracker.learnt().own().isEmpty();
  }

  /** Has an idle parent import the modules that ranks have imported since the parent's start. */
  private void extend() {
    if (ready && !starting && ordered.isEmpty() && parent.missesModulesOf(tracker.learnt())) {
      ready = false;
      extended = true;
      try {
        parent.extend(tracker.learnt());
      } catch (IOException e) {
        failed("" + e);
      }
    }
  }

  /**
   * Starts a new parent, which replaces the current one.
   *
   * @param calm whether no rank waits for the new parent
   */
  private void make(boolean calm) {
    dismiss();
    var task =
        new ForkParent.Task(ImportTracker.home(newest.command).toString(), calm, tracker.learnt());
    try {
      int number = ++parents;
      parent =
          new ForkParent(
              processes,
              newest.spec,
              newest.command,
              task,
              places.hook,
              Path.of(places.socket + ".fork" + number),
              Path.of(places.files + ".preload"),
              news -> post(() -> heard(number, news)));
    } catch (IOException e) {
      failed("" + e);
    }
  }

  private void heard(int number, ForkParent.News news) {
    if (news instanceof ForkParent.News.Born born) {
      born(born);
      return;
    }
    if (number != parents || parent == null) {
      return; // the news is from a dismissed parent
    }
    switch (news) {
      case ForkParent.News.Ready r -> {
        ready = true;
        explain(r.skipped());
        if (!extended) {
          tracker.took(parent.seconds());
          show();
        }
        shared = tracker.text();

        later(waiting.isEmpty() ? 0 : SETTLE_MS, this::extend);
        serve();
        serveSpare();
      }
      case ForkParent.News.Doubt doubt -> later(LOOK_MS, () -> abandon(number));
      case ForkParent.News.Unsafe unsafe -> unsafe(unsafe.reasons());
      case ForkParent.News.Outdated outdated -> {
        LOG.info("a new parent is made: changed={}", outdated.file());
        var again = new ArrayList<>(ordered.values());
        again.addAll(waiting);
        ordered.clear();
        waiting.clear();
        dismiss();
        again.forEach(this::begin);
        if (again.isEmpty()) {
          make(true);
        }
      }
      case ForkParent.News.Failed failed -> failed(failed.reason());
      case ForkParent.News.Gone gone -> failed(gone.reason());
      case ForkParent.News.Born b -> throw new IllegalStateException("handled above: " + b);
    }
  }

  /** No rank waits for a parent that continues only to find all modules that cannot be shared. */
  private void abandon(int number) {
    if (number == parents && parent != null) {
      doomed = true;
      startAll();
    }
  }

  /** Lists in the run folder the modules that are not preloaded, and prints a summary once. */
  private void explain(Map<String, String> skipped) {
    var unsafe = tracker.learnt().unsafe();
    var file = Path.of(places.files + ".preload", "excluded.txt");
    try {
      Files.write(file, Exclusions.details(unsafe, skipped));
    } catch (IOException e) {
      LOG.info("cannot list what is not preloaded: file={} cause={}", file, "" + e);
    }
    var summary = Exclusions.summary(unsafe, skipped, file);
    if (!explained && summary.isPresent()) {
      explained = true;
      note(summary.get());
    }
  }

  /** Leaves these modules for each rank to import. Waiting ranks start now, without a fork. */
  private void unsafe(Map<String, String> reasons) {
    tracker.unsafe(reasons);
    explain(Map.of());
    startAll();
    if (reasons.containsKey("sitecustomize")) {
      turnOff("sitecustomize " + reasons.get("sitecustomize"));
    } else if (++attempts > ATTEMPTS_MAX) {
      turnOff("too many modules cannot be shared");
    } else if (starting) {
      dismiss();
    } else {
      make(true);
    }
  }

  private void turnOff(String reason) {
    off = reason;
    dismiss();
    note("ranks are started without a parent: " + reason);
  }

  private void failed(String reason) {
    boolean served = ready && ordered.isEmpty();
    LOG.info("the parent of the ranks is gone: served={} reason={}", served, reason);
    dismiss();
    startAll();
    if (!served && ++failures >= FAILURES_MAX) {
      turnOff("it has failed %d times, most recently because %s".formatted(failures, reason));
    }
  }

  /** Starts all waiting and ordered ranks without a parent. */
  private void startAll() {
    var all = new ArrayList<>(ordered.values());
    all.addAll(waiting);
    ordered.clear();
    waiting.clear();
    all.forEach(this::usual);
  }

  /** Records the fork parent in the run folder, for {@code muster status}. */
  private void show() {
    long started = System.currentTimeMillis() - (long) (parent.seconds() * 1000);
    try {
      RunFiles.write(
          shown(),
          new ParentFile(
              parent.pid(),
              places.files.getFileName().toString(),
              started,
              tracker.learnt().seconds()));
    } catch (IOException e) {
      LOG.info("the parent of the ranks is not shown: cause={}", "" + e);
    }
  }

  private Path shown() {
    return Path.of(places.files + RunFolder.PARENT_SUFFIX);
  }

  private void dismiss() {
    isSpareOrdered = false;
    if (parent != null) {
      try {
        Files.deleteIfExists(shown());
      } catch (IOException e) {
        LOG.info("a parent that is gone is still shown: cause={}", "" + e);
      }
      parent.close();
      parent = null;
    }
    ready = false;
    doomed = false;
    extended = false;
  }

  /** Orders the forks of all waiting ranks, if the parent is ready. */
  private void serve() {
    if (!ready) {
      return;
    }
    var all = List.copyOf(waiting);
    waiting.clear();
    for (var start : all) {
      var mark = ProcessLauncher.newMark();
      boolean raw = start.command.arguments().stream().anyMatch(NonUtf8Arguments::raw);
      if (raw || parent == null) {
        usual(start);
        continue;
      }
      boolean looks = ordered.isEmpty(); // otherwise an earlier order has just checked the files
      ordered.put(mark, start);
      try {
        var learner = learnerFor(start);
        if (learner != null) {
          ordered.put(
              mark, new Start(start.spec, new Learning(start.listener, learner), start.command));
        }
        parent.order(
            mark, looks, start.spec, start.command, learner == null ? null : learner.file());
        later(
            BIRTH_SECONDS * 1000,
            () -> {
              if (ordered.containsKey(mark)) {
                failed("it did not respond within " + BIRTH_SECONDS + " s");
              }
            });
      } catch (IOException e) {
        failed("" + e);
      }
    }
  }

  private void born(ForkParent.News.Born born) {
    if (pendingSpare != null && pendingSpare.mark.equals(born.mark())) {
      pendingSpare.adopt(born, processes);
      pendingSpare = null;
      return;
    }
    var start = ordered.remove(born.mark());
    if (start == null || closing) {
      born.link().close(); // the rank was started without a parent, so the fork ends
      return;
    }
    failures = 0;
    processes.adopt(born.rank(), start.spec, start.listener);
    serveSpare();
  }

  private void note(String line) {
    if (noted.add(line)) {
      notes.accept(line);
    }
  }

  private void post(Runnable task) {
    try {
      executor.execute(task);
    } catch (RejectedExecutionException closed) {
      LOG.debug("closed, news of a parent is left");
    }
  }

  private void later(long ms, Runnable task) {
    try {
      executor.schedule(task, ms, TimeUnit.MILLISECONDS);
    } catch (RejectedExecutionException closed) {
      LOG.debug("closed");
    }
  }

  /** Starts the waiting ranks without a parent, so that they can be stopped. */
  @Override
  public void hurry() {
    post(() -> {
      var all = List.copyOf(waiting);
      waiting.clear();
      all.forEach(this::usual);
    });
  }

  @Override
  public void ask(long pid, int signal) {
    processes.ask(pid, signal);
  }

  @Override
  public void leavesNothing(long pid) {
    processes.leavesNothing(pid);
  }

  @Override
  public void kill(long pid) {
    processes.kill(pid);
  }

  @Override
  public void lease(long leftMs) {
    processes.lease(leftMs);
  }

  @Override
  public void close() {
    try {
      executor.submit(this::end).get(10, TimeUnit.SECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    } catch (RejectedExecutionException closed) {
      LOG.debug("closed already");
    } catch (ExecutionException | TimeoutException e) {
      LOG.warn("the preloading parent did not shut down cleanly", e);
    }
    executor.shutdownNow();
    processes.close();
  }

  private void end() {
    closing = true;

    dismiss();
    waiting.addAll(ordered.values());
    ordered.clear();
    waiting.forEach(start -> start.listener.startFailed("the agent ends"));
    waiting.clear();
    tracker.close();
  }

  /** Receives the events of the rank that records its imports. */
  private final class Learning implements Listener {
    private final Listener listener;
    private final ImportRecordingRank recording;

    Learning(Listener listener, ImportRecordingRank recording) {
      this.listener = listener;
      this.recording = recording;
    }

    @Override
    public void started(long pid) {
      listener.started(pid);
    }

    @Override
    public void startFailed(String reason) {
      post(recording::leave);
      listener.startFailed(reason);
    }

    /** Leaves the recording first, so that the rank's replacement finds its imports. */
    @Override
    public void ended(Exit exit, long noticedNs) {
      post(recording::leave);
      listener.ended(exit, noticedNs);
    }
  }
}
