package dev.muster.cli.process;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.job.BulkCarrier;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFixtures;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunState;
import dev.muster.state.storage.CheckpointWriter;
import dev.muster.state.storage.PosixStorage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class FinalCheckpointTest {
  private static final Result RESULT =
      RunFixtures.calmResult(
          RunState.SUCCEEDED, 0, "done", 9, 1, 0, "", List.of(), null, null, List.of(), 9);

  @TempDir Path root;

  private static JobSpec.Checkpoint settings(String place, int keepLast, long keepEvery) {
    return new JobSpec.Checkpoint(1, 1, 0, 1, keepLast, keepEvery, place, BulkCarrier.AUTO);
  }

  /** A keepLast of -1 is {@code auto}, the default. */
  @ParameterizedTest
  @CsvSource({
    "run, run/checkpoints, SUCCEEDED, -1, 0, 9",
    "run/nodes/a/run, run/checkpoints, SUCCEEDED, -1, 0, 9",
    "run, run/checkpoints, SUCCEEDED, -1, 4, 4 9",
    "run, run/checkpoints, SUCCEEDED, 3, 0, 4 6 9 11",
    "run, run/checkpoints, SUCCEEDED, 5, 0, 4 6 9 11",
    "run, run/checkpoints, CANCELLED, -1, 0, 4 6 9 11",
    "run, checkpoints, SUCCEEDED, -1, 0, 4 6 9 11",
  })
  void givenSeveralCheckpoints_whenRunEnds_thenOnlyThoseThatSomebodyMayWantStay(
      String run, String place, RunState state, int keepLast, long keepEvery, String left)
      throws IOException {
    var storage = new PosixStorage(root.resolve(place));
    var writer = new CheckpointWriter(storage, "run");
    for (long step : List.of(4L, 6L, 9L)) {
      writer.writePart(step, 1, 1, writer.writeShard(step, 1, 0, List.of()));
      writer.commitParts("job", step, 1, 1);
    }
    writer.writeShard(11, 1, 0, List.of());
    var result =
        RunFixtures.calmResult(state, 0, "done", 9, 1, 0, "", List.of(), null, null, List.of(), 9);
    var settings = settings(root.resolve(place).toString(), keepLast, keepEvery);

    var checkpoint = new FinalCheckpoint(new RunFolder(root.resolve(run)), settings, true);

    assertThat(checkpoint.conclude(result)).isEqualTo(result);
    assertThat(storage.steps()).map(String::valueOf).containsExactly(left.split(" "));
  }

  @ParameterizedTest
  @CsvSource({"SUCCEEDED, false", "CANCELLED, true"})
  void givenNotesOfLoggers_whenRunEnds_thenTheyStayOnlyIfItCanResume(RunState state, boolean stay)
      throws IOException {
    var notes = Files.createDirectories(root.resolve(".muster-loggers/run"));
    Files.writeString(notes.resolve("0-values"), "[]");
    var result =
        RunFixtures.calmResult(state, 0, "done", 9, 1, 0, "", List.of(), null, null, List.of(), 0);

    new FinalCheckpoint(new RunFolder(root), settings("", 3, 0), true).conclude(result);

    assertThat(Files.exists(notes.getParent())).isEqualTo(stay);
  }

  @Test
  void givenNotesOfLoggersInNamedLocation_whenRunSucceeds_thenTheyAreDeleted() throws IOException {
    var place = root.resolve("saved");
    var notes = Files.createDirectories(place.resolve(".muster-loggers/run"));
    Files.writeString(notes.resolve("0-values"), "[]");

    new FinalCheckpoint(new RunFolder(root.resolve("run")), settings("" + place, 3, 0), false)
        .conclude(RESULT);

    assertThat(place).isEmptyDirectory();
  }

  @ParameterizedTest
  @CsvSource({"false, 9", "false, 4", "true, 4"})
  void givenAbsentCheckpointThatIsNotTheResult_whenRunEnds_thenItHasSucceeded(
      boolean managed, long step) throws IOException {
    var result =
        RunFixtures.calmResult(
            RunState.SUCCEEDED, 0, "done", 9, 1, 0, "", List.of(), null, null, List.of(), step);

    var checkpoint = new FinalCheckpoint(new RunFolder(root), settings("", 3, 0), managed);

    assertThat(checkpoint.conclude(result)).isEqualTo(result);
  }

  @Test
  void givenCheckpointDeletedAfterTheLastStep_whenRunEnds_thenItHasFailed() throws IOException {
    var folder = new RunFolder(root);
    Path step = Files.createDirectories(folder.checkpoints().resolve("step-9"));
    Path manifest = Files.writeString(step.resolve("manifest.json"), "{}");
    var checkpoint = new FinalCheckpoint(folder, settings("", 3, 0), true);
    assertThat(checkpoint.conclude(RESULT)).isEqualTo(RESULT);

    Files.delete(manifest);
    var result = checkpoint.conclude(RESULT);

    assertThat(result.state()).isEqualTo(RunState.FAILED);
    assertThat(result.reason()).contains("step 9 is no longer in " + folder.checkpoints());
    assertThat(RunFiles.read(folder.result(), Result.class)).contains(result);
  }
}
