package dev.muster.worker.process;

import dev.muster.os.Posix;
import dev.muster.os.ProcessStat;
import dev.muster.os.UserEnvironment;
import dev.muster.protocol.Exit;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/**
 * Starts processes, each the leader of its own session and process group, and ends them with their
 * {@link ProcessFamily}.
 *
 * <p>All starts happen on one platform thread that lives as long as the launcher: a child that
 * asked to die with its parent (PR_SET_PDEATHSIG) dies with the parent's <em>thread</em>. Ends are
 * noticed by the operating system's exit notification, never by polling. The descendants of a
 * failed process are killed at once, because the next process needs their memory and devices. If
 * the process was asked to end, or has done its work, its descendants are given time, and its exit
 * is reported after theirs. The descendants of a process that has succeeded are not killed, as
 * under torchrun.
 *
 * <p>The group comes from the {@code setsid} utility (util-linux, busybox), which replaces itself
 * by the command, so the pid is the group. Without it a process stays in the launcher's group; then
 * its descendants are signalled one by one, and those whose parent has ended before are missed.
 */
public final class ProcessLauncher implements WorkerLauncher {
  private static final Path NULL = Path.of("/dev/null");
  private static final long LOOK_NS = TimeUnit.MILLISECONDS.toNanos(20);
  private static final long LOOK_NS_MAX = TimeUnit.MILLISECONDS.toNanos(250);

  /** The delay of the search for a killed process's daemons: other ranks recover meanwhile. */
  private static final long DAEMONS_NS = TimeUnit.MILLISECONDS.toNanos(300);

  /** The time from SIGTERM to the kill, for leftover processes that outlast the grace period. */
  private static final long LAST_CALL_NS = TimeUnit.SECONDS.toNanos(1);

  private static final class Started {
    final Child process;
    final ProcessFamily family;
    final String mark;
    final long graceNs;
    volatile boolean asked; // asked to end; the caller enforces the time limit
    volatile boolean killed;
    volatile boolean leavesNothing;
    volatile Listener listener;
    boolean told; // its exit has been reported; guarded by this

    Started(Child process, String mark, long graceNs) {
      this.process = process;
      this.family = new ProcessFamily(process.handle().pid(), mark);
      this.mark = mark;
      this.graceNs = graceNs;
    }
  }

  private final ExecutorService starter;
  private final WardenLink warden;
  private final String setsid;
  private final Map<Long, Started> running = new ConcurrentHashMap<>();
  private final ScheduledExecutorService remains =
      Executors.newSingleThreadScheduledExecutor(
          Thread.ofPlatform().daemon().name("process-launcher-remains").factory());
  private final Set<String> marksOfDaemons = ConcurrentHashMap.newKeySet();
  private final Set<CompletableFuture<Void>> untold =
      ConcurrentHashMap.newKeySet(); // exits that have not been reported

  /**
   * Creates a launcher.
   *
   * @param warden told of every group, closed with this; may be null
   */
  public ProcessLauncher(WardenLink warden) {
    this(warden, findOnPath("setsid"));
  }

  ProcessLauncher(WardenLink warden, String setsid) {
    this.warden = warden;
    this.setsid = setsid;
    this.starter =
        Executors.newSingleThreadExecutor(Thread.ofPlatform().name("process-launcher").factory());
    Thread.ofPlatform().daemon().name("process-launcher-link").start(Posix::link);
  }

  @Override
  public void start(LaunchSpec spec, Listener listener) {
    starter.execute(() -> startNow(spec, listener));
  }

  private void startNow(LaunchSpec spec, Listener listener) {
    String mark = newMark();
    Process process;
    try {
      process = startMarked(builder(spec), mark);
    } catch (IOException | RuntimeException e) {
      listener.startFailed(
          "cannot start worker: program="
              + spec.command().stream().findFirst().orElse("")
              + " cause="
              + e.getMessage());
      return;
    }
    runs(Child.of(process), mark, spec, listener);
  }

  /** The {@link LaunchMark} of a process that is started next; all these marks are equally long. */
  public static String newMark() {
    return "%d-%019d".formatted(ProcessHandle.current().pid(), System.nanoTime());
  }

  /**
   * Continues as if {@code spec} had been started as this process, which then begins.
   *
   * @param process bears its mark, writes to the files of {@link #logsOf}
   */
  public void adopt(AdoptedProcess process, LaunchSpec spec, Listener listener) {
    starter.execute(() -> runs(process, process.mark(), spec, listener));
  }

  private void runs(Child process, String mark, LaunchSpec spec, Listener listener) {
    long pid = process.handle().pid();
    var started = new Started(process, mark, spec.graceNs());
    running.put(pid, started);
    guard(pid, mark);
    assign(started, listener);
    var end =
        process
            .exit()
            .thenCompose(value -> remains(started, System.nanoTime()))
            .thenAccept(noticedNs -> ended(started, noticedNs));
    untold.add(end);
    end.whenComplete((told, failure) -> untold.remove(end));
    process.go();
  }

  /**
   * Gives a process to another listener; the former listener gets no more events.
   *
   * @return false if the process has ended
   */
  public boolean reassign(long pid, Listener listener) {
    Started started = running.get(pid);
    if (started == null) {
      return false;
    }
    synchronized (started) {
      if (started.told || started.killed) {
        return false;
      }
      assign(started, listener);
      return true;
    }
  }

  private void assign(Started started, Listener listener) {
    started.listener = listener;
    listener.started(started.process.handle().pid());
  }

  /**
   * The warden learns the mark before the process exists, because the agent may be killed at any
   * instant.
   */
  private Process startMarked(ProcessBuilder builder, String mark) throws IOException {
    builder.environment().put(LaunchMark.VARIABLE, mark);
    if (warden == null) {
      return builder.start();
    }
    warden.starting(mark);
    try {
      return builder.start();
    } catch (IOException | RuntimeException e) {
      warden.failed();
      throw e;
    }
  }

  private void guard(long pid, String mark) {
    if (warden != null) {
      ProcessStat.of(pid)
          .filter(s -> ownGroups())
          .ifPresentOrElse(s -> warden.add(pid, s.startTicks(), mark), warden::failed);
    }
  }

  /**
   * Kills or awaits the descendants of an ended process.
   *
   * @return complete with {@code noticedNs} when the exit can be reported
   */
  private CompletableFuture<Long> remains(Started started, long noticedNs) {
    boolean done = started.process.exit().join() == 0 && started.graceNs > 0;
    if (started.killed || !ownGroups() || !done && !started.asked) {
      killNow(started); // the descendants hold memory and devices
      return CompletableFuture.completedFuture(noticedNs);
    }
    var gone = new CompletableFuture<Long>();
    look(started, noticedNs, gone);
    return gone;
  }

  private void look(Started started, long noticedNs, CompletableFuture<Long> gone) {
    long sinceNs = System.nanoTime() - noticedNs;
    boolean succeeded = !started.asked && !started.killed && !started.leavesNothing;
    // The output of processes in its group is still shown, for the grace period.
    if (succeeded
        ? sinceNs > started.graceNs || !started.family.groupLives()
        : started.family.gone()) {
      gone.complete(noticedNs);
      return;
    }
    if (!started.asked && sinceNs > started.graceNs + LAST_CALL_NS) {
      killNow(started);
    } else if (!started.family.asked() && sinceNs > started.graceNs) {
      started.family.ask(SIGTERM);
    }
    later(Math.min(LOOK_NS_MAX, LOOK_NS + sinceNs / 8), () -> look(started, noticedNs, gone));
  }

  private void later(long ns, Runnable task) {
    try {
      remains.schedule(task, ns, TimeUnit.NANOSECONDS);
    } catch (RejectedExecutionException closed) {
      // close() has killed all processes
    }
  }

  private void ended(Started started, long noticedNs) {
    synchronized (started) {
      started.told = true;
    }
    long pid = started.process.handle().pid();
    running.remove(pid);
    if (warden != null) {
      warden.remove(pid);
    }
    started.listener.ended(Exit.ofJava(started.process.exit().join()), noticedNs);
  }

  private ProcessBuilder builder(LaunchSpec spec) throws IOException {
    if (spec.command().isEmpty()) {
      throw new IOException("the command is empty");
    }
    if (findOnPath(spec.command().getFirst()) == null) {
      throw new IOException("no such program: " + spec.command().getFirst());
    }
    var logs = logsOf(spec);
    var command = new ArrayList<String>();
    if (ownGroups()) {
      command.add(setsid);
    }
    command.addAll(RawCommand.startable(spec.command()));
    var builder =
        new ProcessBuilder(command)
            .redirectInput(
                spec.input()
                    ? ProcessBuilder.Redirect.INHERIT
                    : ProcessBuilder.Redirect.from(NULL.toFile()))
            .redirectOutput(ProcessBuilder.Redirect.appendTo(logs.getFirst().toFile()))
            .redirectError(ProcessBuilder.Redirect.appendTo(logs.getLast().toFile()));
    var environment = builder.environment();
    UserEnvironment.restore(environment);
    environment.remove("MUSTER_TOKEN"); // the agent's own token lets hosts join the run
    environment.putAll(spec.environment());
    return builder;
  }

  /** Returns the files for a process's standard output and error, and creates their folder. */
  public static List<Path> logsOf(LaunchSpec spec) throws IOException {
    Files.createDirectories(
        spec.logs(),
        PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
    return List.of(ProcessOutput.stdout(spec.logs()), ProcessOutput.stderr(spec.logs()));
  }

  /** Whether each process leads a group, so that its descendants can be ended with it. */
  public boolean ownGroups() {
    return setsid != null;
  }

  @Override
  public void ask(long pid, int signal) {
    Started started = running.get(pid);
    if (started == null) {
      return; // the pid may belong to another process by now
    }
    started.asked = true;
    if (ownGroups()) {
      started.family.ask(signal);
    } else {
      signalTree(started.process.handle(), signal);
    }
  }

  @Override
  public void leavesNothing(long pid) {
    Started started = running.get(pid);
    if (started != null) {
      started.leavesNothing = true;
    }
  }

  @Override
  public void kill(long pid) {
    Started started = running.get(pid);
    if (started != null) {
      started.killed = true;
      killNow(started);
    }
  }

  @Override
  public void lease(long leftMs) {
    if (warden != null) {
      warden.lease(leftMs);
    }
  }

  private void killNow(Started started) {
    var process = started.process.handle();
    if (!ownGroups()) {
      signalTree(process, Posix.SIGKILL);
      return;
    }
    if (!started.family.killGroup()) {
      // between fork and setsid the group does not exist yet
      signalIfAlive(process, Posix.SIGKILL);
    }
    if (marksOfDaemons.add(started.mark)) {
      later(DAEMONS_NS, this::killDaemons);
    }
  }

  /** Kills the processes that have left a killed group; looks at every process of this machine. */
  private void killDaemons() {
    var marks = Set.copyOf(marksOfDaemons);
    LaunchMark.killBearers(marks);
    marksOfDaemons.removeAll(marks);
  }

  private static void signalTree(ProcessHandle process, int signal) {
    var descendants = process.descendants().toList();
    signalIfAlive(process, signal);
    descendants.forEach(d -> signalIfAlive(d, signal));
  }

  private static void signalIfAlive(ProcessHandle process, int signal) {
    if (process.isAlive()) {
      Posix.kill(process.pid(), signal);
    }
  }

  /**
   * Kills all groups that still run and waits until their exits are reported; then the warden has
   * nothing left to guard.
   */
  @Override
  public void close() {
    starter.shutdown();
    try {
      starter.awaitTermination(10, TimeUnit.SECONDS);
      var ends = List.copyOf(untold);
      List.copyOf(running.keySet()).forEach(this::kill);
      CompletableFuture.allOf(ends.toArray(CompletableFuture[]::new)).get(10, TimeUnit.SECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    } catch (ExecutionException | TimeoutException e) {
      throw new IllegalStateException("processes outlived SIGKILL: pids=" + running.keySet(), e);
    } finally {
      remains.shutdownNow();
      killDaemons();
      if (warden != null) {
        warden.close();
      }
    }
  }

  /** Absolute path of a program, null when there is none that may be executed. */
  public static String findOnPath(String program) {
    if (program.contains(File.separator)) {
      return Files.isExecutable(Path.of(program)) && !Files.isDirectory(Path.of(program))
          ? program
          : null;
    }
    String path = System.getenv().getOrDefault("PATH", "/usr/bin:/bin");
    for (String folder : path.split(File.pathSeparator)) {
      Path file = Path.of(folder, program);
      if (Files.isExecutable(file) && !Files.isDirectory(file)) {
        return file.toString();
      }
    }
    return null;
  }
}
