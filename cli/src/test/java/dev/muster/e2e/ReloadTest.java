package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.Anomaly;
import dev.muster.protocol.run.RunState;
import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** {@code muster reload} of a PyTorch script with a rank on each of two hosts, and a warm spare. */
@Timeout(Await.TEST_SECONDS)
@Tag("scripts")
class ReloadTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private MusterProcess run;

  private String reload(int exitCode, String... arguments) {
    var words = new ArrayList<>(List.of("reload", run.folder().root().toString()));
    words.addAll(List.of(arguments));
    var command = muster.command(run.folder(), words.toArray(String[]::new));
    assertThat(command.awaitExit()).as(command.output()).isEqualTo(exitCode);
    return command.output();
  }

  @Test
  void givenBrokenReloads_whenOneWithNewRateFollows_thenNoStepIsLostAndTheRateWins()
      throws IOException {
    var source = Files.readString(Torch.script("reloaded.py"));
    var script = Files.writeString(muster.directory().resolve("train.py"), source);
    run =
        muster.run(
            "--elastic",
            "--workers",
            "2",
            "--agents",
            "2",
            "--apart",
            "--no-node-trials",
            "--spares",
            "1",
            "--max-restarts",
            "0",
            "-Dmuster.checkpoint.memory-every=100000",
            Torch.quickest(),
            script.toString());
    run.awaitStep(3);

    Files.writeString(script, "def broken(:\n" + source);
    assertThat(reload(1)).contains("reload 1 failed", "SyntaxError");
    run.awaitProgress("waiting", now -> now.detail().contains("waiting for the next reload"));
    final var step = Files.readString(muster.directory().resolve("last-old-step"));

    Files.writeString(script, source);
    assertThat(reload(1, "--", "--broken", "--lr", "0.5")).contains("a slip in the new code");
    assertThat(reload(0, "--", "--lr", "0.002", "--switched", step))
        .contains("initial_lr from 0.01 to 0.002", "reload 3 took over after step " + step + ",");
    Files.createFile(muster.directory().resolve("reloaded"));

    var result = run.awaitResult();
    assertThat(result.state()).isEqualTo(RunState.SUCCEEDED);
    assertThat(run.output()).contains("as the plain computation: True");
    assertThat(result.recoveries()).as("only after the kills").hasSize(1);
    assertThat(result.anomalies())
        .filteredOn(anomaly -> anomaly.kind().equals(Anomaly.RELOAD))
        .extracting(anomaly -> anomaly.evidence().get("outcome"))
        .containsExactly("failed", "failed", "committed");
  }
}
