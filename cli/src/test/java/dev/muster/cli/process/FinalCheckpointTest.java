package dev.muster.cli.process;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunState;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class FinalCheckpointTest {
  private static final Result RESULT =
      new Result(RunState.SUCCEEDED, 0, "done", 9, 1, 0, "", List.of(), null, null, List.of(), 9);

  @TempDir Path root;

  @Test
  void givenCheckpointDeletedAfterTheLastStep_whenRunEnds_thenItHasFailed() throws IOException {
    var folder = new RunFolder(root);
    Path step = Files.createDirectories(folder.checkpoints().resolve("step-9"));
    Path manifest = Files.writeString(step.resolve("manifest.json"), "{}");
    var checkpoint = new FinalCheckpoint(folder, "");
    assertThat(checkpoint.verify(RESULT)).isEqualTo(RESULT);

    Files.delete(manifest);
    var result = checkpoint.verify(RESULT);

    assertThat(result.state()).isEqualTo(RunState.FAILED);
    assertThat(result.reason()).contains("step 9 is no longer in " + folder.checkpoints());
    assertThat(RunFiles.read(folder.result(), Result.class)).contains(result);
  }
}
