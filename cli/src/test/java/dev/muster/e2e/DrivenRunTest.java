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

/**
 * A script that drives its steps by calls and evaluates after the commit ends with the bits of an
 * undisturbed run, also when a host is lost with its ranks' records.
 */
@Timeout(Await.TEST_SECONDS)
@Tag("scripts")
class DrivenRunTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private Path train(String name, List<String> layout, String... faults) throws IOException {
    final var folder = Files.createDirectories(muster.directory().resolve(name));
    muster.environment("PYTHON_EXEC", Torch.current());
    var flags = new ArrayList<>(List.of("--elastic", "--spares", "0"));
    flags.add("-Dmuster.checkpoint.memory-every=3");
    flags.addAll(layout);
    flags.addAll(List.of(Torch.script("driven.py").toString(), folder.toString()));
    flags.addAll(List.of(faults));
    assertThat(muster.run(flags.toArray(String[]::new)).awaitExit()).isZero();
    return folder;
  }

  private static List<String> digests(Path folder) throws IOException {
    return List.of(
        Files.readString(folder.resolve("final-0")), Files.readString(folder.resolve("final-1")));
  }

  @Test
  void givenEvaluationsAfterCommits_whenRanksAndHostsAreLost_thenTheBitsAreUndisturbed()
      throws IOException {
    var slow = train("slow", List.of("--nproc-per-node", "2"), "0:111:evaluation:slow");
    assertThat(Files.readAllLines(slow.resolve("starts")))
        .as("an evaluation may stand still for longer than a step")
        .containsExactly("0 step");

    var struck =
        train(
            "struck",
            List.of("--nnodes", "2", "--nproc-per-node", "1", "--apart"),
            "0:105:evaluation:stop",
            "1:110:forward:host",
            "0:115:update:host");
    assertThat(Files.readAllLines(struck.resolve("starts")))
        .containsExactly("0 step", "105 tail", "110 step", "116 step");
    assertThat(digests(struck)).isEqualTo(digests(slow));
  }
}
