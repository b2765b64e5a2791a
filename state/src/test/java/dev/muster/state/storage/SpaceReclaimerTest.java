package dev.muster.state.storage;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Which steps a full storage deletes for a new checkpoint. */
class SpaceReclaimerTest {
  @TempDir Path directory;

  private static final Retention THREE = new Retention(3, 0);

  /**
   * Steps 10 to 40 are checkpoints, and 25 and 60 are leftovers. Step 50 is being written, and
   * another node of its group is already at step 70.
   */
  private List<Long> removed(long keepEvery, History history, long... damaged) throws IOException {
    var root = Files.createTempDirectory(directory, "case");
    var storage = new PosixStorage(root);
    for (long step = 10; step <= 40; step += 10) {
      Checkpoints.write(storage, step, 1, 1);
    }
    for (long step : List.of(25L, 50L, 70L)) {
      Checkpoints.writeRank(storage, step, 2, 0, 2);
    }
    Checkpoints.writeRank(storage, 60, 1, 0, 2);
    for (long step : damaged) {
      Files.write(root.resolve("step-" + step + "/shard-0.g1.safetensors"), new byte[1]);
    }
    var left = new ArrayList<>(storage.steps());
    var removed = new ArrayList<Long>();
    SpaceReclaimer.Write<Void> neverFits =
        () -> {
          var now = storage.steps();
          left.stream().filter(step -> !now.contains(step)).forEach(removed::add);
          left.retainAll(now);
          throw new IOException("No space left on device");
        };
    var room = new SpaceReclaimer(storage, 50, 2, new Retention(4, keepEvery), history);
    assertThatThrownBy(() -> room.write(neverFits)).hasMessageContaining("No space");
    return removed;
  }

  @Test
  void givenAFullStorage_whenAsked_thenLeftoversGoFirst_thenTheOldest_neverTheNewestValidOne()
      throws IOException {
    assertThat(removed(0, History.WHOLE, 40)).containsExactly(25L, 60L, 10L, 20L);
    assertThat(removed(20, History.WHOLE, 40)).containsExactly(25L, 60L, 10L);
    assertThat(removed(0, History.WHOLE, 10, 20, 30, 40))
        .as("none is valid")
        .containsExactly(25L, 60L);
    assertThat(removed(0, new History(2, 20)))
        .as("only 20 has loaded")
        .containsExactly(25L, 60L, 10L);
  }

  @Test
  void givenAWriteThatFindsNoSpace_whenOlderOnesGo_thenItIsTriedAgain() throws Exception {
    var storage = new PosixStorage(directory.resolve("checkpoints"));
    for (long step : List.of(10L, 20L, 30L)) {
      Checkpoints.write(storage, step, 1, 1);
    }
    Files.createDirectories(directory.resolve("checkpoints/step-35"));
    var tries = new ArrayList<Long>();
    var room = new SpaceReclaimer(storage, 50, 2, THREE, History.WHOLE);
    var left =
        room.write(
            1,
            () -> {
              tries.add((long) storage.steps().size());
              if (tries.size() < 4) {
                throw new IOException("cannot write", new IOException("No space left on device"));
              }
              return storage.steps();
            });
    assertThat(tries).containsExactly(4L, 3L, 2L, 1L);
    assertThat(left).containsExactly(30L);
    assertThatThrownBy(() ->
            room.write(
                1,
                () -> {
                  throw new IOException("Disk quota exceeded");
                }))
        .hasMessage("Disk quota exceeded");
    assertThatThrownBy(() -> room.write(Long.MAX_VALUE / 2, storage::steps))
        .hasMessageContaining("no space for a checkpoint: step=50");
    assertThat(storage.steps()).containsExactly(30L);
  }

  @Test
  void givenAnErrorOfAnotherKind_whenWriting_thenNothingGoes() throws Exception {
    var storage = new PosixStorage(directory.resolve("checkpoints"));
    Checkpoints.write(storage, 10, 1, 1);
    Checkpoints.write(storage, 20, 1, 1);
    assertThatThrownBy(() ->
            new SpaceReclaimer(storage, 50, 2, THREE, History.WHOLE)
                .write(
                    1,
                    () -> {
                      throw new IOException("Input/output error");
                    }))
        .hasMessage("Input/output error");
    assertThat(storage.steps()).containsExactly(10L, 20L);
  }
}
