package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * A script with dropout, a stream and a metric on each rank, a teacher that moves in its forward
 * pass and an update with a closure ends with the bits of an undisturbed run.
 */
@Timeout(Await.TEST_SECONDS)
@Tag("scripts")
class ScriptStateTest {
  private static final int DO_NOT_REQUEUE = 93;

  private static List<String> undisturbed; // made once

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private MusterProcess start(Path folder, String... arguments) throws IOException {
    muster.environment("PYTHON_EXEC", Torch.current());
    var flags = new ArrayList<>(List.of("--elastic", "--nproc-per-node", "2", "--spares", "0"));
    flags.addAll(List.of("--max-restarts", "0", "-Dmuster.checkpoint.memory-every=4"));
    flags.add(Torch.script("own_state.py").toString());
    flags.add(Files.createDirectories(folder).toString());
    flags.addAll(List.of(arguments));
    return muster.run(flags.toArray(String[]::new));
  }

  private MusterProcess resume(MusterProcess run) {
    return muster.command(run.folder(), "run", "--resume", run.folder().root().toString());
  }

  private static List<String> digests(Path folder) throws IOException {
    return List.of(
        Files.readString(folder.resolve("final-0")), Files.readString(folder.resolve("final-1")));
  }

  private void assertUndisturbedResult(Path folder) throws IOException {
    if (undisturbed == null) {
      var calm = muster.directory().resolve("calm");
      assertThat(start(calm, "plain").awaitExit()).isZero();
      undisturbed = digests(calm);
    }
    assertThat(digests(folder)).isEqualTo(undisturbed);
  }

  private static List<Path> checkpoints(MusterProcess run) throws IOException {
    try (var steps = Files.list(run.folder().checkpoints())) {
      return steps.sorted().toList();
    }
  }

  @Test
  void givenKillsAndChangedScripts_whenResumed_thenMismatchesStopAndTheBitsAreUndisturbed()
      throws IOException {
    var folder = muster.directory().resolve("out");
    var run = start(folder, "plain", "1:3:forward", "0:6:update", "all:14:forward", "0:18:error");
    assertThat(run.awaitExit()).isEqualTo(1);
    assertThat(Files.readAllLines(folder.resolve("starts-0")))
        .as("a rank that dies before its backward pass costs no committed step")
        .startsWith("0", "3");
    final var saved = checkpoints(run);

    Files.createFile(folder.resolve("other-optimizer"));
    var refused = resume(run);
    assertThat(refused.awaitExit()).isEqualTo(DO_NOT_REQUEUE);
    assertThat(refused.output()).contains("does not fit `optimizer`", "Adam", "SGD");
    assertThat(checkpoints(run)).isNotEmpty().isEqualTo(saved);

    Files.move(folder.resolve("other-optimizer"), folder.resolve("added"));
    var resumed = resume(run);
    assertThat(resumed.awaitExit()).isZero();
    assertThat(resumed.output()).contains("`average` is not in the saved state and starts fresh");
    assertThat(Files.readAllLines(folder.resolve("starts-0"))).endsWith("18");
    assertUndisturbedResult(folder);
  }

  @ParameterizedTest
  @ValueSource(strings = {"zero", "zero-sharded"})
  void givenStateDictsThatAreNotLocal_whenRanksDie_thenTheBitsAreUndisturbed(String scenario)
      throws IOException {
    var folder = muster.directory().resolve("out");
    assertThat(start(folder, scenario, "1:10:forward", "0:18:backward").awaitExit()).isZero();
    assertThat(Files.readAllLines(folder.resolve("starts-0"))).hasSize(3).containsOnlyOnce("0");
    assertUndisturbedResult(folder);
  }
}
