package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Kills end a run only if it makes no progress between them. */
@Timeout(Await.TEST_SECONDS)
@Tag("recovery")
class KilledAtEachStartTest {
  /** Gets one step further in each of its first 8 starts, and then no further. $$ is one $. */
  private static final String SCRIPT =
      "n=$TORCHELASTIC_RESTART_COUNT; [ $n -lt 8 ] || n=7; echo step $n; kill -9 $$$$";

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  void givenScriptThatIsAlwaysKilled_whenItStopsProgressing_thenRunEnds() {
    var run =
        muster.run(
            "--max-restarts", "0", "--nproc-per-node", "1", "--no-python", "sh", "-c", SCRIPT);

    assertThat(run.awaitExit()).isEqualTo(93);
    assertThat(run.awaitResult().generations()).isEqualTo(13);
    assertThat(run.events("restart.backoff")).hasSize(4);
    assertThat(run.output()).contains("6 starts in a row were killed with no progress");
  }
}
