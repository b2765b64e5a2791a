package dev.muster.e2e;

import static dev.muster.e2e.MarkedLoop.steps;
import static dev.muster.e2e.MarkedLoop.stop;
import static dev.muster.e2e.MarkedLoop.weights;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.state.storage.SetAside;
import java.io.IOException;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** After {@code muster checkpoints rewind}, the run's own line continues from that step. */
@Timeout(Await.TEST_SECONDS)
@Tag("habits")
class RewindTest {
  private static final String OFTEN = "-Dmuster.checkpoint.memory-every=10";
  private static final String ALL = "-Dmuster.checkpoint.keep-last=100";

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  void givenNamedRun_whenRewound_thenNeitherNewerSnapshotsNorItsSuccessCount() throws IOException {
    var loop = new MarkedLoop(muster, true, OFTEN, ALL, "--max-restarts=0");
    var first = loop.trainTo(20);
    var refused = loop.checkpoints("rewind", "--to=0");
    assertThat(refused.awaitExit()).isEqualTo(2);
    assertThat(refused.output()).contains("is running");
    stop(first);
    final long early = loop.stored();
    loop.mark("slow-from", 1000);
    loop.mark("fail-at", 105);
    assertThat(loop.start().awaitExit()).isEqualTo(1);
    loop.mark("fail-at", 1000);

    assertThat(loop.checkpoints("rewind", "--to=" + early).awaitExit()).isZero();
    var rewound = loop.finish();
    assertThat(steps(rewound)).startsWith(early);

    assertThat(loop.checkpoints("rewind", "--to=0").awaitExit()).isZero();
    var changed = loop.finish("--another-job");
    assertThat(steps(changed)).startsWith(0L);
    assertThat(weights(changed)).isEqualTo(weights(rewound));
    assertThat(loop.catalog().listSetAside()).extracting(SetAside::step).contains(early);
  }

  @Test
  void givenUnnamedRunThatSucceeded_whenRewound_thenItTrainsAgainFromThere() throws IOException {
    rewindsAfterSuccess(new MarkedLoop(muster, false, OFTEN, ALL));
  }

  @Test
  void givenElasticUnnamedRun_whenRewound_thenItsJournalDoesNotCount() throws IOException {
    rewindsAfterSuccess(new MarkedLoop(muster, false, OFTEN, ALL, "--elastic", "--spares=0"));
  }

  @Test
  void givenElasticNamedRun_whenRewound_thenItsGenerationsDoNotCount() throws IOException {
    rewindsAfterSuccess(new MarkedLoop(muster, true, OFTEN, ALL, "--elastic", "--spares=0"));
  }

  private void rewindsAfterSuccess(MarkedLoop loop) throws IOException {
    stop(loop.trainTo(20));
    final long early = loop.stored();
    stop(loop.trainTo(70));
    final long late = loop.stored();
    final var succeeded = loop.finish();

    assertThat(loop.checkpoints("rewind", "--to=" + early).awaitExit()).isZero();
    assertThat(loop.checkpoints("list").output()).containsPattern(late + " .* set aside");
    assertThat(steps(stop(loop.trainTo(45)))).startsWith(early);
    long reached = loop.stored();
    var again = loop.finish();
    assertThat(steps(again)).startsWith(reached);
    assertThat(weights(again)).isEqualTo(weights(succeeded));

    assertThat(loop.checkpoints("rewind", "--to=0").awaitExit()).isZero();
    assertThat(steps(stop(loop.trainTo(5)))).startsWith(0L);
  }
}
