package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.withinPercentage;

import dev.muster.protocol.run.Result;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Ranks die that hold parts of a model, and each loss stays that of one process. */
@Timeout(Await.TEST_SECONDS)
@Tag("recovery")
class LostPartTest {
  private static final int STEPS = 30;

  @RegisterExtension final MusterRuns muster = new MusterRuns();
  private MusterProcess run; // with losses

  private static String[] flags(int workers, String model, List<String> more) {
    var flags = new ArrayList<>(List.of("--workers", "" + workers, "--steps", "" + STEPS));
    var sizes = "layers=4 heads=4 width=32 context=16 batch=8 learning-rate=0.001 device=cpu";
    for (var setting : (sizes + " evaluation-windows=20 decay-steps=50 " + model).split(" ")) {
      flags.add("-Dmuster.worker.settings." + setting);
    }
    flags.add(SmallModel.QUICK_JIT);
    flags.addAll(more);
    return flags.toArray(String[]::new);
  }

  /**
   * Trains in this layout with losses, and compares with one undisturbed process.
   *
   * @param model settings of both
   * @param lost ranks that die at step 20
   */
  private Result train(int workers, String model, List<Integer> lost, String... layout) {
    final var alone = SmallModel.undisturbed(muster, flags(1, model, List.of()));
    var flags = new ArrayList<>(List.of(layout));
    lost.forEach(rank -> flags.addAll(List.of("--fail", "rank=" + rank + "@step=20")));
    run = muster.run(flags(workers, model, flags));
    var result = run.awaitResult();
    assertThat(result.exitCode()).as(run.output()).isZero();
    assertThat(result.samples().exactlyOnce()).isTrue();
    assertThat(result.recoveries()).isNotEmpty();
    var losses = SmallModel.losses(run);
    assertThat(losses.keySet()).isEqualTo(alone.losses().keySet()).hasSize(STEPS);
    losses.forEach((step, loss) ->
        assertThat(loss)
            .as("step %d", step)
            .isCloseTo(alone.losses().get(step), withinPercentage(0.001)));
    return result;
  }

  /** Another copy has the part: at most the step in flight is made again. */
  private void assertInPlace(Result result) {
    assertThat(result.samples().redoneSteps()).isLessThanOrEqualTo(result.generations() - 1);
  }

  @Test
  void givenTensorSequenceAndPipelineParallelism_whenARankDies_thenItsPartComesFromAnotherCopy() {
    var flags = new ArrayList<>(List.of("--tp", "2", "--pp", "2", "--spares", "0"));
    for (var setting : List.of("micro-batches=2", "stage-chunks=2", "sequence-parallel=yes")) {
      flags.add("-Dmuster.worker.settings." + setting);
    }
    assertInPlace(train(8, "batch=8", List.of(5), flags.toArray(String[]::new)));
  }

  @Test
  void givenSharedWindows_whenARankDies_thenItsPartComesFromAnotherCopy() {
    assertInPlace(train(4, "batch=8", List.of(1), "--cp", "2", "--spares", "0"));
  }

  @Test
  void givenExperts_whenARankDies_thenItsPartComesFromAnotherCopy() {
    assertInPlace(train(4, "experts=4", List.of(2), "--ep", "2"));
  }

  @Test
  void givenSharedParameters_whenARankDies_thenAllGoBackToTheSnapshotInMemory() {
    train(
        4, "batch=8", List.of(3), "--tp", "2", "--spares", "0", "-Dmuster.worker.settings.zero=3");
  }

  /** Kills, in both replicas, the rank that holds the same half of each matrix. */
  @Test
  void givenTwoCopies_whenBothRanksWithAPartDie_thenAllGoBackToTheSnapshotInMemory() {
    train(4, "batch=8", List.of(0, 2), "--tp", "2", "--spares", "2");
  }

  private static final List<String> ALONE =
      List.of("--auto", "--no-replace", "--spares", "0", "--tp", "2");

  private static String[] alone(String... more) {
    return Stream.concat(ALONE.stream(), Stream.of(more)).toArray(String[]::new);
  }

  @Test
  void givenOneCopy_whenNobodyTakesThePlace_thenTheOthersGoOnInAnotherLayout() {
    train(4, "batch=8", List.of(1), alone("--pp", "2"));
    assertThat(run.output()).contains("continue with 3 of 4 ranks in the layout dp=3");
  }

  /** What they hold together is saved before each takes another part. */
  @Test
  void givenTwoCopies_whenNobodyTakesThePlace_thenNoStepIsLostInAnotherLayout() {
    assertInPlace(train(4, "batch=8", List.of(1), alone()));
    assertThat(run.output()).contains("continue with 3 of 4 ranks in the layout dp=3");
  }
}
