package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.RunState;
import java.io.IOException;
import java.nio.file.Files;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** An operator changes the run of a loop in {@code muster.resumable}. */
@Tag("resumes")
@Timeout(Await.TEST_SECONDS)
class OperatedLoopTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void givenPauseSaveReplacementAndReloads_thenItEndsAsThePlainComputation(boolean elastic)
      throws IOException {
    var source = Files.readString(Torch.script("operated.py"));
    var script = Files.writeString(muster.directory().resolve("train.py"), source);
    var operator = new Operations(muster);
    var run =
        muster.run(
            "--workers",
            "2",
            "--elastic=" + elastic,
            "-Dmuster.checkpoint.memory-every=2",
            Operations.NO_PERIODIC_CHECKPOINT,
            Torch.python(),
            script.toString());
    operator.pauseSaveAndReplace(run);

    Files.writeString(script, "def broken(:\n" + source);
    assertThat(operator.reload(1)).contains("reload 1 failed", "SyntaxError");
    Files.writeString(script, source);
    assertThat(operator.reload(1, "--", "--width", "5")).contains("reload 2 failed");
    assertThat(operator.reload(0, "--", "--lr", "0.002", "--switched", "" + operator.held()))
        .contains(
            "initial_lr from 0.01 to 0.002", "reload 3 took over after step " + operator.held());

    assertThat(run.awaitResult().state()).isEqualTo(RunState.SUCCEEDED);
    assertThat(run.output())
        .containsOnlyOnce("recovery level \"from memory\"")
        .contains("as the plain computation: True");
    assertThat(run.events("failure.charged")).as("only the replacement").hasSize(1);
  }
}
