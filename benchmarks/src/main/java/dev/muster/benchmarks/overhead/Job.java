package dev.muster.benchmarks.overhead;

import dev.muster.benchmarks.harness.Logs;
import dev.muster.benchmarks.harness.Proc;
import dev.muster.benchmarks.overhead.ObserverSocket.Request;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.stream.IntStream;

/** A running script whose ranks train up to the step that they are given, and are held there. */
final class Job implements AutoCloseable {
  static final int RANKS = 2;

  private static final Duration PATIENCE = Duration.ofMinutes(3);
  private static final Duration MEMORY_INTERVAL = Duration.ofMillis(200);
  private static final long LARGE_FILE_BYTES = 1 << 20;

  private final ObserverSocket observers = new ObserverSocket();
  private final StepLog log = new StepLog();
  private final Map<Integer, Request> held = new HashMap<>();
  private final Function<Job, Memory> memory;
  private final Path folder;
  private final long startedNs;
  private final Process process;
  private List<ProcessHandle> processes = List.of();
  private int ranks = RANKS;
  private int step;
  private long trainedNs;
  private Memory peak = Memory.of(0);

  /** Starts the job; {@code memory} measures what it has at a moment. */
  Job(ProcessBuilder builder, Function<Job, Memory> memory) throws IOException {
    this.memory = memory;
    folder = builder.directory().toPath();
    builder.environment().put("BENCH_SOCKET", observers.path().toString());
    builder.redirectErrorStream(true).redirectOutput(folder.resolve("output.log").toFile());
    startedNs = System.nanoTime();
    process = builder.start();
  }

  /** Returns the seconds from the command to the end of the first step on all ranks. */
  double firstStep() throws IOException, InterruptedException {
    step = 1;
    awaitRanks();
    findProcesses();
    return (log.endNs(1) - startedNs) / 1e9;
  }

  /** Trains that many steps, and returns the seconds of each. */
  List<Double> train(int steps) throws IOException, InterruptedException {
    final long releasedNs = System.nanoTime();
    step += steps;
    answerAll(step);
    awaitRanks();
    trainedNs += log.endNs(step) - releasedNs;
    return log.secondsAfter(step - steps, releasedNs);
  }

  /** Binds each rank's training thread to a core, the same one in every job. */
  void pin() throws IOException, InterruptedException {
    answerAll("pin");
    awaitRanks();
  }

  /** Trains that many steps while the other job does. */
  void trainBeside(Job other, int steps) throws IOException, InterruptedException {
    final long releasedNs = System.nanoTime();
    for (var job : List.of(this, other)) {
      job.step += steps;
      job.answerAll(job.step);
    }
    for (var job : List.of(this, other)) {
      job.awaitRanks();
      job.trainedNs += job.log.endNs(job.step) - releasedNs;
    }
  }

  /**
   * Trains that many steps, with a SIGKILL for the last rank after the delay. From then on, only
   * the first {@code ranksAfter} ranks are awaited.
   */
  StepLog.Recovery trainThroughKill(int steps, Duration delay, int ranksAfter)
      throws IOException, InterruptedException {
    long pid = held.get(RANKS - 1).pid();
    final var victim =
        process
            .descendants()
            .filter(each -> Proc.hasInnerPid(each, pid))
            .findFirst()
            .orElseThrow(() -> new IOException("a rank ended before it was killed; see " + folder));
    step += steps;
    answerAll(step);
    ranks = ranksAfter;
    Thread.sleep(delay);
    long killedNs = System.nanoTime();
    victim.destroyForcibly();
    awaitRanks();
    return log.recovery(step - steps, killedNs, ranks);
  }

  /** Returns each rank's digest of its weights. */
  List<String> weights() throws IOException, InterruptedException {
    answerAll("weights");
    awaitRanks();
    return IntStream.range(0, ranks).mapToObj(rank -> held.get(rank).values().getFirst()).toList();
  }

  /** Lets the script leave its loop, and waits for the launcher to succeed. */
  void finish() throws IOException, InterruptedException {
    answerAll("stop");
    long deadlineNs = System.nanoTime() + PATIENCE.toNanos();
    while (!process.waitFor(MEMORY_INTERVAL)) {
      sampleMemory();
      if (System.nanoTime() - deadlineNs > 0) {
        throw failure("it did not exit after its last step");
      }
    }
    if (process.exitValue() != 0) {
      throw failure("it exited with code " + process.exitValue() + " after its last step");
    }
  }

  Path folder() {
    return folder;
  }

  int step() {
    return step;
  }

  /** Returns the time of all undisturbed steps but the first. */
  double trainedSeconds() {
    return trainedNs / 1e9;
  }

  Memory peak() {
    return peak;
  }

  /** Returns where Muster keeps this job's files. */
  RunFolder runFolder() {
    return new RunFolder(folder.resolve("run"));
  }

  /** Returns the job's own {@code /dev/shm}. */
  Path sharedMemory() {
    return Path.of("/proc/" + process.pid(), "root/dev/shm");
  }

  /** Updates the processes that are measured. It reads all of {@code /proc}: not for each turn. */
  void findProcesses() {
    processes = process.descendants().toList();
  }

  Cpu cpu() {
    return Procfs.cpu(processes);
  }

  long privateBytes() {
    return Procfs.privateBytes(processes);
  }

  private void answerAll(Object answer) {
    held.values().forEach(request -> request.answer(answer));
    held.clear();
  }

  private void awaitRanks() throws IOException, InterruptedException {
    long deadlineNs = System.nanoTime() + PATIENCE.toNanos();
    while (!IntStream.range(0, ranks).allMatch(held::containsKey)) {
      observers.next(MEMORY_INTERVAL).ifPresentOrElse(this::receive, this::sampleMemory);
      if (!process.isAlive()) {
        throw failure("it exited with code " + process.exitValue() + " before step " + step);
      }
      if (System.nanoTime() - deadlineNs > 0) {
        throw failure("it did not reach step " + step + " in " + PATIENCE.toSeconds() + " s");
      }
    }
    sampleMemory();
  }

  private void receive(Request request) {
    int reached = step;
    for (int i = 0; request.kind().equals("steps") && i < request.values().size(); i += 2) {
      reached = Integer.parseInt(request.values().get(i));
      log.add(request.rank(), reached, Long.parseLong(request.values().get(i + 1)));
    }
    if (reached < step) {
      request.answer(step); // a new process
    } else {
      held.put(request.rank(), request);
    }
  }

  private void sampleMemory() {
    peak = peak.max(memory.apply(this));
  }

  private IOException failure(String what) throws IOException {
    var output = folder.resolve("output.log");
    var error =
        Logs.text(output)
            .lines()
            .filter(line -> line.matches(".*\\w(Error|Exception): .*"))
            .findFirst();
    return new IOException(
        what + error.map(line -> " (" + line.strip() + ")").orElse("") + "; see " + output);
  }

  /** Kills what is left. Logs stay; checkpoints go, or their writeback would slow the next job. */
  @Override
  public void close() throws IOException {
    process.children().forEach(ProcessHandle::destroyForcibly); // process 1 takes all with it
    process.onExit().completeOnTimeout(process, 30, TimeUnit.SECONDS).join().destroyForcibly();
    observers.close();
    try (var files = Files.walk(folder)) {
      for (var file : files.filter(Files::isRegularFile).toList()) {
        if (Files.size(file) > LARGE_FILE_BYTES && !file.toString().endsWith(".log")) {
          Files.delete(file);
        }
      }
    }
  }
}
