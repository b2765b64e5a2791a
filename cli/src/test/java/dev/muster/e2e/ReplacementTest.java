package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.Recovery;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** One worker is replaced, the others keep their processes. */
@Timeout(Await.TEST_SECONDS)
@Tag("recovery")
class ReplacementTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  @Tag("gate")
  void givenNoSpare_whenRankZeroDies_thenANewProcessTakesItsPlaceAndNothingIsLeftAtTheEnd() {
    var run = muster.run(SmallModel.flags(4, 200, "--spares", "0", "--fail", "rank=0@step=100"));
    var before = MusterProcess.pids(run.awaitRecoveries(0));
    var after = MusterProcess.pids(run.awaitRecoveries(1));
    System.out.println("pids before " + before + " after " + after);
    assertThat(after.getFirst()).isNotIn(before);
    assertThat(after.subList(1, 4)).isEqualTo(before.subList(1, 4));
    var result = run.awaitResult();
    assertThat(result.exitCode()).isZero();
    assertThat(run.processes()).isEmpty();
    assertThat(run.folder().shared()).doesNotExist();
    assertThat(result.samples().exactlyOnce()).isTrue();
    assertThat(result.samples().redoneSteps()).isLessThanOrEqualTo(1);
    assertThat(result.parametersDigest())
        .isNotEmpty()
        .isEqualTo(SmallModel.undisturbed(muster, 4, 200).result().parametersDigest());
    assertThat(result.recoveries())
        .singleElement()
        .satisfies(r -> {
          assertThat(r.kind()).isEqualTo(Recovery.Kind.COLD);
          assertThat(r.cause()).startsWith("rank 0 ").contains("SIGKILL");
          assertThat(r.detectMs()).isPositive();
          System.out.println(r);
        });
  }
}
