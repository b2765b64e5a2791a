package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.Result;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** PyTorch scripts that call {@code muster.elastic}, and ranks of them that die. */
@Timeout(Await.TEST_SECONDS)
@Tag("scripts")
class ElasticScriptTest {
  private static final int RANKS = 2;
  private static final int STEPS = 300;

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @BeforeEach
  void needsPyTorch() {
    muster.environment("PYTHON_EXEC", Torch.quickest());
    muster.environment("PYTHONPATH", Path.of("..", "python").toAbsolutePath().toString());
  }

  private MusterProcess train(int steps, double pauseSeconds, String... flags) {
    var words = new ArrayList<>(List.of("--elastic", "--nproc-per-node", "" + RANKS));
    words.addAll(List.of(flags));
    words.addAll(List.of(script().toString(), "" + steps, "" + pauseSeconds));
    return muster.run(words.toArray(String[]::new));
  }

  /** The one of {@code muster bench script-kills}. */
  private static Path script() {
    return Path.of("../benchmarks/src/main/resources/dev/muster/benchmarks/torchrun/exact.py")
        .toAbsolutePath()
        .normalize();
  }

  private static Result succeeded(MusterProcess run, int recoveries) {
    var result = run.awaitResult();
    result.recoveries().forEach(System.out::println);
    assertThat(result.exitCode()).isZero();
    assertThat(result.recoveries()).hasSizeGreaterThanOrEqualTo(recoveries);
    assertThat(result.samples().exactlyOnce()).as(result.samples().toString()).isTrue();
    return result;
  }

  /** One run, for each begins with seconds of imports. */
  @Test
  @Tag("gate")
  void givenRanksThatDieHangAndDieAllAtOnce_whenReplaced_thenNoBitDiffers() {
    muster.environment("PYTHON_EXEC", Torch.python());
    var run =
        train(STEPS, 0.02, "-Dmuster.checkpoint.memory-every=5", "-Dmuster.job.hang.floor=2s");
    killRankOne(run);
    killRankZero(run);
    stopRankOne(run);
    killAll(run);
    var result = succeeded(run, 4);
    assertThat(result.steps()).isEqualTo(STEPS);
    assertThat(result.checkpointStep()).as("the last step is on storage").isEqualTo(STEPS);
    var undisturbed = succeeded(train(STEPS, 0), 0);
    assertThat(result.parametersDigest()).isEqualTo(undisturbed.parametersDigest());
  }

  private static void killRankOne(MusterProcess run) {
    run.awaitStep(10);
    var before = MusterProcess.pids(run.awaitRecoveries(0));
    ProcessTable.kill(before.getLast());
    var after = MusterProcess.pids(run.awaitRecoveries(1));
    assertThat(after.getFirst()).isEqualTo(before.getFirst());
    assertThat(after.getLast()).isNotEqualTo(before.getLast());
  }

  /** The store at which its group met dies with it. */
  private static void killRankZero(MusterProcess run) {
    ProcessTable.kill(run.rankPid(0));
    run.awaitRecoveries(2);
  }

  private static void stopRankOne(MusterProcess run) {
    run.awaitStep(run.progress().step() + 10);
    long stopped = run.rankPid(1);
    ProcessTable.signal(stopped, "STOP");
    var hung = run.awaitEvent("worker.hung");
    assertThat(hung.fields()).containsEntry("rank", 1);
    assertThat(hung.text()).contains("process=stopped");
    assertThat(run.awaitRecoveries(3).ranks().getLast().pid()).isNotEqualTo(stopped);
  }

  /** Nobody holds the state any more but the memory of the host. */
  private static void killAll(MusterProcess run) {
    run.awaitStep(run.progress().step() + 10);
    MusterProcess.pids(run.awaitRecoveries(3)).forEach(ProcessTable::kill);
    assertThat(run.awaitGroup(g -> !g.source().isEmpty()).fields())
        .containsEntry("source", "memory");
  }

  @Test
  void givenMicroBatchesThatDoNotFit_whenMemoryRunsOut_thenTheSameProcessesGoOnWithSmallerOnes() {
    var run = crowded(10);
    assertThat(run.awaitResult().exitCode()).as(run.output()).isZero();
    assertThat(run.output())
        .contains("out of memory with micro-batch size 48: continuing with 16")
        .containsOnlyOnce("out of memory with micro-batch size 16: continuing with 8")
        .doesNotContain(" failed with ");
    assertThat(run.progress().generation()).isEqualTo(3);
  }

  @Test
  void givenNoMicroBatchThatFits_whenMemoryRunsOut_thenTheRunEndsAndSaysWhatToDo() {
    var run = crowded(4);
    assertThat(run.awaitResult().exitCode()).as(run.output()).isEqualTo(93);
    assertThat(run.output())
        .contains("out of memory with micro-batch size 8, and", "list smaller sizes")
        .contains("asks never to be restarted");
  }

  private MusterProcess crowded(int room) {
    return muster.run(
        "--elastic",
        "--nproc-per-node",
        "" + RANKS,
        "--elastic-batch",
        "96:8,16,48",
        Torch.script("crowded.py").toString(),
        "" + room);
  }

  /** The one across the lost rank shares no group with it. */
  @Test
  void givenRanksInAMesh_whenOneDies_thenTheOthersLeaveAllTheirGroupsAndKeepTheirProcesses() {
    var script = Torch.script("mesh.py").toString();
    var run = muster.run("--elastic", "--nproc-per-node", "4", script, "150");
    run.awaitStep(10);
    var before = MusterProcess.pids(run.awaitRecoveries(0));
    ProcessTable.kill(before.getLast());
    assertThat(MusterProcess.pids(run.awaitRecoveries(1)).subList(0, 3))
        .isEqualTo(before.subList(0, 3));
    assertThat(run.awaitResult().exitCode()).as(run.output()).isZero();
  }

  @Test
  void givenAWorkerThatDiesWhileItImports_whenReplaced_thenTrainingBegins() {
    muster.startsCold();
    var run = train(20, 0);
    run.awaitEvent("worker.launched");
    long importing =
        run.await(
                "a worker that imports",
                () ->
                    run.processes().stream()
                        .filter(p ->
                            p.info().arguments().filter(ElasticScriptTest::isScript).isPresent())
                        .findFirst())
            .pid();
    ProcessTable.kill(importing);
    assertThat(succeeded(run, 0).steps()).isEqualTo(20);
  }

  @Test
  void givenAScriptThatExportsItsModelBehindTheTraining_whenAllAreThrough_thenItIsAwaited() {
    var run =
        muster.run(
            "--elastic",
            "--nproc-per-node",
            "" + RANKS,
            "-Dmuster.job.grace=1s",
            Torch.script("exports.py").toString(),
            muster.directory().resolve("exported").toString());
    assertThat(run.awaitResult().exitCode()).as(run.output()).isZero();
    assertThat(muster.directory().resolve("exported")).exists();
    assertThat(run.output()).contains("exported", "waiting for rank 0");
  }

  /** It is restarted as a whole, as under torchrun, which would wait for half an hour. */
  @Test
  void givenAPlainScriptThatTellsItsSteps_whenARankIsStopped_thenItIsFoundAndAllBeginAgain() {
    var run =
        muster.run(
            "--nproc-per-node",
            "" + RANKS,
            "-Dmuster.job.hang.floor=2s",
            Torch.script("progress.py").toString());
    run.awaitStep(20);
    ProcessTable.signal(run.rankPid(1), "STOP");
    assertThat(run.awaitEvent("worker.hung").fields()).containsEntry("rank", 1);
    assertThat(run.awaitResult().exitCode()).isZero();
    assertThat(run.progress().generation()).isEqualTo(2);
  }

  @Test
  void givenScriptThatSavesItsParts_whenItRunsUnderElastic_thenItResumesAfterKill() {
    muster.environment("PYTHON_EXEC", Torch.python());
    var script = Torch.script("saves.py").toString();
    var run =
        muster.run("--elastic", "--nproc-per-node", "" + RANKS, "--fail", "rank=1@step=43", script);
    assertThat(run.awaitResult().exitCode()).as(run.output()).isZero();
    assertThat(run.output())
        .contains("begins behind step 0", "because it saves with muster.checkpoint")
        .containsPattern("begins behind step (35|40)\\b");
  }

  @Test
  @Tag("smoke")
  void givenAPlainScriptThatSavesItsParts_whenARankDies_thenAllGoOnFromWhatWasSaved() {
    muster.environment("PYTHON_EXEC", Torch.python());
    var script = Torch.script("saves.py").toString();
    var run = muster.run("--nproc-per-node", "" + RANKS, "--fail", "rank=1@step=43", script);
    assertThat(run.awaitResult().exitCode()).as(run.output()).isZero();
    assertThat(run.output())
        .contains("begins behind step 0")
        .containsPattern("begins behind step (35|40)\\b");
    assertThat(run.progress().generation()).isEqualTo(2);
  }

  private static boolean isScript(String[] arguments) {
    return arguments.length > 3 && arguments[2].equals("muster._launch");
  }
}
