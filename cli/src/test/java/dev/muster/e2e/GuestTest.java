package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** On disk, in shared memory and in memory, the script comes first. */
@Timeout(Await.TEST_SECONDS)
@Tag("habits")
class GuestTest {
  private static final String PLAIN = "--max-restarts 0";
  private static final String ELASTIC = "--elastic --spares 0 --max-restarts 0";
  private static final String OFTEN =
      " -Dmuster.checkpoint.memory-every=4 -Dmuster.checkpoint.persist=300ms";

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  /** Only the run sees this file system. */
  private void mount(String size, String folder) throws IOException {
    Files.createDirectories(muster.directory().resolve("runs"));
    var line = "mount -t tmpfs -o size=%s none %s && exec \"$@\"".formatted(size, folder);
    muster.startThrough("unshare", "--map-root-user", "--mount", "sh", "-c", line, "sh");
  }

  private String succeeds(String flags, String script, String... arguments) {
    muster.environment("PYTHON_EXEC", Libraries.python("frameworks"));
    var words = new ArrayList<>(List.of((flags + " --nproc-per-node 2").split(" ")));
    words.add(FrameworkRuns.SCRIPTS.resolve(script).toString());
    words.addAll(List.of(arguments));
    var run = muster.run(words.toArray(String[]::new));
    assertThat(run.awaitExit()).as(run.output()).isZero();
    return run.output();
  }

  @ParameterizedTest
  @ValueSource(strings = {PLAIN, ELASTIC})
  void givenADiskForTwoCheckpoints_whenTheScriptSaves_thenItHasRoom(String kind)
      throws IOException {
    mount(kind.equals(PLAIN) ? "150m" : "170m", "runs"); // the final checkpoint deletes no other
    assertThat(succeeds(kind + OFTEN, "needs_room.py"))
        .contains("room for the script's own saves", "saved the final model")
        .doesNotContain("No space left");
  }

  @Test
  void givenSharedMemoryForOnlyTheSnapshots_whenLoaderWorkersRun_thenSnapshotsGoToDisk()
      throws IOException {
    mount("150m", "/dev/shm");
    assertThat(succeeds(PLAIN + OFTEN, "needs_room.py"))
        .contains("snapshots go to disk", "saved the final model");
  }

  @ParameterizedTest
  @ValueSource(strings = {"none", "0"})
  void givenAModelForEachSeed_whenATrainingEndsOrFails_thenItIsFreed(String failingSeed) {
    succeeds(PLAIN, "model_for_each_seed.py", failingSeed);
  }

  @ParameterizedTest
  @ValueSource(strings = {PLAIN, ELASTIC})
  void givenLoopOnAccelerate_whenTheScriptDeletesItsModel_thenItIsFreed(String kind) {
    succeeds(kind, "deletes_its_loop.py");
  }

  @Test
  void givenAModelForEachSeed_whenTrainedElastically_thenEachIsFreed() {
    succeeds(ELASTIC, "model_for_each_seed.py");
  }
}
