package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import dev.muster.cli.rendezvous.RunPointer;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.MasterFile;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/**
 * Runs of a trainer on emulated GPUs, which are compared with one under torchrun.
 *
 * <p>Its program prints each rank's weights and the samples of each step, and waits in step N while
 * a file {@code hold-N} exists.
 */
final class LargeTrainerRuns {
  static final int STEPS_WITH_LOST_HOST = 80; // the first copy is some seconds ahead
  static final String EVERY_SECOND = " -Dmuster.checkpoint.memory-every=2";

  private static final Pattern WEIGHTS =
      Pattern.compile("weights of rank \\d after step \\d+: \\w{16}");
  private static final Pattern SAMPLES = Pattern.compile("samples of step \\d+: \\[[^]]*]");
  private static final Pattern RESUMED =
      Pattern.compile("resumed from the snapshot of step (\\d+)");

  private static final Pattern AWAITED = Pattern.compile("copies: waiting for step (\\d+)");

  private final MusterRuns muster;
  private final Pattern loss;
  private final String name = ProcessTable.unique("large");
  private final Map<String, String> environment = new HashMap<>();
  private final List<MusterProcess> agents = new ArrayList<>();
  private String python;
  private String program;
  private int ranks;
  private int steps;
  private String reference;

  /** The pattern finds a step and its loss in the trainer's log. */
  LargeTrainerRuns(MusterRuns muster, Pattern loss) {
    this.muster = muster;
    this.loss = loss;
  }

  Path file(String path) {
    return muster.directory().resolve(path);
  }

  /** Runs the program under torchrun, and prepares Muster's runs. */
  void use(String libraries, Map<String, String> variables, String line, int worldSize, int length)
      throws Exception {
    python = Libraries.python(libraries);
    environment.putAll(EmulatedGpus.environment());
    environment.putAll(variables);
    environment.put("PYTHON_EXEC", python);
    environment.put("TORCHDYNAMO_DISABLE", "1"); // the emulator runs no Triton
    environment.forEach(muster::environment);
    program = line;
    ranks = worldSize;
    steps = length;
    reference = torchrun(Files.createDirectory(file("torchrun")));
    assertThat(weights(reference)).hasSize(ranks * steps);
  }

  /** Torchrun resumes from the trainer's own checkpoint in Muster's working folder. */
  void assertTorchrunContinuesAfter(int step, String flags) throws Exception {
    program += flags;
    assertThat(weights(torchrun(muster.directory())))
        .hasSize(ranks * (steps - step))
        .isSubsetOf(weights(reference));
  }

  /** The same line makes a planned exit after that step, and then trains to the end. */
  void assertPlannedExitIsContinued(String flags, int step) {
    program += " --exit-interval " + step;
    var first = named(0, ranks, " --nnodes 1" + flags);
    assertThat(first.awaitExit()).isZero();
    assertThat(first.output()).contains("planned exit after iteration " + step);

    var second = named(0, ranks, " --nnodes 1" + flags);
    assertThat(second.awaitExit()).isZero();
    assertThat(resumes(second.output())).containsExactly((long) step);
    assertThat(weights(first.output() + second.output())).isEqualTo(weights(reference));
    assertThat(second.output()).contains("succeeded").doesNotContain("planned exit");
  }

  private String torchrun(Path folder) throws Exception {
    var command = "%s -m torch.distributed.run --standalone --nproc-per-node %d %s";
    var log = folder.resolve("output.log");
    var builder =
        new ProcessBuilder(command.formatted(python, ranks, program).split(" "))
            .directory(log.getParent().toFile())
            .redirectErrorStream(true)
            .redirectOutput(log.toFile());
    builder.environment().putAll(environment);
    int exitCode = builder.start().waitFor();
    var output = Files.readString(log);
    assertThat(exitCode).as(output).isZero();
    return output;
  }

  private String kills(int... at) {
    return IntStream.range(0, at.length)
        .mapToObj(n -> " --fail rank=%d@step=%d".formatted((n + 1) % ranks, at[n]))
        .collect(Collectors.joining());
  }

  private MusterProcess named(int node, int ranksOfNode, String flags) {
    var folder =
        new RunPointer(name, "").nodeFolder(file("runs").resolve(name), new NodeId("n" + node));
    var line =
        "run --name %s --checkpoints saved --node-rank %d --listen 127.0.0.1:0 --nproc-per-node %d"
            .formatted(name, node, ranksOfNode);
    return muster.command(folder, (line + flags + " " + program).split(" "));
  }

  private static Set<String> matches(Pattern pattern, String output) {
    return pattern.matcher(output).results().map(MatchResult::group).collect(Collectors.toSet());
  }

  private static Set<String> weights(String output) {
    return matches(WEIGHTS, output);
  }

  /** Returns the last loss that was logged for each step. */
  private Map<Long, Double> losses(String output) {
    var losses = new TreeMap<Long, Double>();
    loss.matcher(output)
        .results()
        .forEach(line -> losses.put(Long.valueOf(line.group(1)), Double.valueOf(line.group(2))));
    return losses;
  }

  /** A master alone does not show what the ranks print. */
  private String output(MusterProcess run) {
    return run.output() + agents.stream().map(MusterProcess::output).collect(Collectors.joining());
  }

  private static List<Long> resumes(String output) {
    return RESUMED.matcher(output).results().map(it -> Long.valueOf(it.group(1))).sorted().toList();
  }

  /** The ranks wait in that step until it is released. */
  private void hold(int step) throws IOException {
    Files.createFile(file("hold-" + step));
  }

  private void release(int step) throws IOException {
    Files.delete(file("hold-" + step));
  }

  /** A loss on a GPU is read in the background, so it may be that of a slightly earlier step. */
  private void assertShowsStepAndLoss(MusterProcess run, int step) {
    var shown = run.awaitStep(step);
    assertThat(shown.step()).isEqualTo(step);
    assertThat(shown.steps()).isEqualTo(steps);
    assertThat(losses(reference).entrySet())
        .filteredOn(logged -> Math.abs(logged.getValue() - shown.loss()) < 1e-4)
        .extracting(Map.Entry::getKey)
        .as("the steps with a loss of %s, which is shown at step %d", shown.loss(), step)
        .anyMatch(logged -> logged > resumes(output(run)).getLast() && logged <= step);
  }

  /** Returns the step after which the run has stopped. */
  private long awaitStop(MusterProcess run, int held) throws IOException {
    run.await(
        "the stop",
        () ->
            run.events().stream()
                .filter(it -> it.topic().matches("job\\.(drain|end)ing"))
                .findAny());
    release(held);
    return run.awaitResult().steps();
  }

  /** The second run must redo no step, and the trainer must log each with the loss of torchrun. */
  private void assertContinues(String before, long stopped, MusterProcess second) {
    assertThat(second.awaitExit()).isZero();
    assertThat(second.awaitResult().steps()).isEqualTo(steps);
    assertThat(resumes(second.output())).containsExactly(stopped);
    assertThat(weights(before)).doesNotContainAnyElementsOf(weights(second.output()));
    var output = before + second.output();
    assertThat(weights(output)).isEqualTo(weights(reference));
    var expected = losses(reference);
    if (python.contains("megatron-0.17")) { // it logs the mean of a process's first two losses
      resumes(output).forEach(step -> expected.remove(step + 2));
    }
    assertThat(losses(output)).containsAllEntriesOf(expected);
    assertThat(output)
        .doesNotContain("in doubt", "leaves a save as it is")
        .doesNotContain("Loading the checkpoint from", "successfully loaded checkpoint");
  }

  void assertKillsAndStopAreExact(String flags, int held, int... kills) throws IOException {
    hold(held);
    var first = named(0, ranks, flags + kills(kills));
    assertShowsStepAndLoss(first, held - 1);
    ProcessTable.signal(first.pid(), "TERM");
    long stopped = awaitStop(first, held);
    assertThat(first.awaitExit()).isEqualTo(143);
    assertThat(resumes(output(first))).hasSize(kills.length);
    assertContinues(first.output(), stopped, named(1, ranks, flags));
  }

  /** A pause and a reload redo no step, and the replacement resumes from a snapshot. */
  void assertOperationsAreExact() throws IOException {
    var operator = new Operations(muster);
    var run = named(0, ranks, " --nnodes 1 " + Operations.NO_PERIODIC_CHECKPOINT + EVERY_SECOND);
    operator.pauseSaveAndReplace(run);
    assertThat(operator.reload(0)).contains("reload 1 took over after step " + operator.held());
    assertThat(run.awaitExit()).isZero();
    assertThat(resumes(run.output())).hasSize(3);
    assertThat(weights(run.output())).isEqualTo(weights(reference));
  }

  private MusterProcess master(String flags) {
    var folder = new RunFolder(file(name));
    var line =
        "master --run-dir %s --no-node-trials --checkpoints saved --max-restarts 20"
            + " -Dmuster.checkpoint.copy=1s -Dmuster.checkpoint.persist=1h%s %s %s";
    var words = line.formatted(folder.root(), EVERY_SECOND + flags, python, program);
    return muster.command(folder, words.split(" "));
  }

  /** Starts a node with a memory, GPUs and a run folder of its own, and half of the ranks. */
  private MusterProcess join(MusterProcess master, String node, String gpus) {
    muster.environment("CUDA_VISIBLE_DEVICES", gpus);
    var run = master.folder();
    var port = master.await("its port", () -> RunFiles.read(run.master(), MasterFile.class)).port();
    var folder = new RunFolder(file(node).resolve(run.run().name()));
    var line =
        "agent --join 127.0.0.1:%d --secret %s --run-dir %s --slots %d --node %s --host %s"
            .formatted(port, run.secret(), folder.root(), ranks / 2, node, node);
    agents.add(muster.command(folder, line.split(" ")));
    return agents.getLast();
  }

  /**
   * Kills the node once its snapshot has a copy. The master requests the copy for a later step.
   *
   * @param held the step in which the ranks wait
   * @return a later step, in which the next ranks wait
   */
  private int lose(MusterProcess master, MusterProcess node, int held) throws IOException {
    int last = master.await("the order of a copy", () -> stepAfterCopy(master.events(), held));
    if (last > held) {
      hold(last);
      release(held);
    }
    master.awaitStep(last - 1);
    master.awaitEvent("copies.complete");
    ProcessTable.kill(node.agentPid("b"));
    ProcessTable.kill(node.pid());
    master.awaitEvent("node.lost");
    hold(last + 6);
    release(last);
    return last + 6;
  }

  private static Optional<Integer> stepAfterCopy(List<Event> events, int held) {
    Optional<Integer> step = Optional.empty();
    for (var event : events) {
      var awaited = AWAITED.matcher(event.text());
      if (event.topic().equals("copies.complete")) {
        return Optional.of(held);
      } else if (event.topic().equals("generation.formed")) {
        step = Optional.empty();
      } else if (awaited.find()) {
        step = Optional.of(Math.max(held, Integer.parseInt(awaited.group(1)) + 2));
      }
    }
    return step;
  }

  /**
   * Nothing reaches the storage before the stop.
   *
   * @param kills even steps up to 22; the program kills itself at the other even steps
   */
  void assertTenKillsLostHostAndStopAreExact(String flags, int... kills) throws IOException {
    hold(27);
    var master = master(" --workers " + ranks + flags + kills(kills));
    join(master, "a", "0,1");
    final var lost = join(master, "b", "2,3");
    for (int kill = 1; kill <= 10; kill++) { // each wait has its own time limit
      master.awaitStep(2 + 2 * kill);
    }
    assertShowsStepAndLoss(master, 26);
    assertThat(resumes(output(master))).hasSize(10);
    for (int kill = 0; kill < 10; kill++) { // in the worst case, a kill tears the newest snapshot
      assertThat(resumes(output(master)).get(kill)).isBetween(2L * kill, 2L * kill + 6);
    }
    GpuSnapshotsTest.assertOnlyTheFirstWaits(output(master));

    int held = lose(master, lost, 27);
    join(master, "c", "2,3");
    assertShowsStepAndLoss(master, held - 1);
    assertThat(resumes(output(master))).hasSize(11);

    var folder = master.folder();
    muster.command(folder, "stop", folder.root().toString());
    long stopped = awaitStop(master, held);
    muster.environment("CUDA_VISIBLE_DEVICES", "0,1,2,3");
    var second = muster.command(folder, "run", "--resume", folder.root().toString());
    assertContinues(output(master), stopped, second);
  }

  /** Needs a program without dropout. */
  void assertShrinksAndGrows(double rounding) throws IOException {
    hold(9);
    var master = master(" --workers %d --min-workers %d".formatted(ranks, ranks / 2));
    join(master, "a", "0,1");
    final var lost = join(master, "b", "2,3");
    master.awaitProgress("all ranks", now -> now.step() == 8 && now.ranks().size() == ranks);
    int held = lose(master, lost, 9);
    master.awaitProgress("half", now -> now.step() == held - 1 && now.ranks().size() == ranks / 2);
    join(master, "c", "2,3");
    master.awaitProgress("all ranks again", now -> now.ranks().size() == ranks);
    release(held);

    assertThat(master.awaitResult().steps()).isEqualTo(steps);
    assertThat(resumes(output(master))).hasSize(2);
    var expected = losses(reference);
    assertThat(losses(output(master))).containsOnlyKeys(expected.keySet());
    assertThat(loss.matcher(output(master)).results())
        .allSatisfy(line ->
            assertThat(Double.valueOf(line.group(2)))
                .as("step " + line.group(1))
                .isCloseTo(expected.get(Long.valueOf(line.group(1))), within(rounding)));
    assertThat(matches(SAMPLES, output(master)))
        .isEqualTo(matches(SAMPLES, reference))
        .isNotEmpty();
  }
}
