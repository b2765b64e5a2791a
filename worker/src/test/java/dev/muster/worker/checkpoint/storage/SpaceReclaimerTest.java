package dev.muster.worker.checkpoint.storage;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What a full storage gives up for a new checkpoint. */
class SpaceReclaimerTest {
  @TempDir Path directory;

  private static Catalog.Entry entry(long step, boolean complete) {
    return new Catalog.Entry(step, 0, 1, complete);
  }

  private static List<Long> removed(List<Catalog.Entry> all, long newestValid, long keepEvery) {
    var left = new ArrayList<>(all);
    var removed = new ArrayList<Long>();
    for (var next = SpaceReclaimer.next(left, newestValid, 50, keepEvery);
        next.isPresent();
        next = SpaceReclaimer.next(left, newestValid, 50, keepEvery)) {
      removed.add(next.get().step());
      left.remove(next.get());
    }
    return removed;
  }

  @Test
  void givenAFullStorage_whenAsked_thenLeftoversGoFirst_thenTheOldest_neverTheNewestValidOne() {
    var all =
        List.of(
            entry(10, true),
            entry(20, true),
            entry(25, false),
            entry(30, true),
            entry(40, true), // damaged
            entry(50, false), // being written
            entry(60, false));
    assertThat(removed(all, 30, 0)).containsExactly(25L, 60L, 10L, 20L);
    assertThat(removed(all, 30, 20)).containsExactly(25L, 60L, 10L);
    assertThat(removed(all, -1, 0)).as("none is valid").containsExactly(25L, 60L);
  }

  @Test
  void givenAWriteThatFindsNoSpace_whenOlderOnesGo_thenItIsTriedAgain() throws Exception {
    var storage = new PosixStorage(directory.resolve("checkpoints"));
    for (long step : List.of(10L, 20L, 30L)) {
      Checkpoints.write(storage, step, 1, 1);
    }
    Files.createDirectories(directory.resolve("checkpoints/step-35"));
    var tries = new ArrayList<Long>();
    var room = new SpaceReclaimer(storage, 50, 0);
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
            new SpaceReclaimer(storage, 50, 0)
                .write(
                    1,
                    () -> {
                      throw new IOException("Input/output error");
                    }))
        .hasMessage("Input/output error");
    assertThat(storage.steps()).containsExactly(10L, 20L);
  }
}
