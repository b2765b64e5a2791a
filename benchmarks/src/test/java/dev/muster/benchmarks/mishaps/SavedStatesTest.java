package dev.muster.benchmarks.mishaps;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.state.snapshot.SnapshotPoint;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Only complete states count. */
class SavedStatesTest {
  @TempDir Path folder;

  @Test
  void givenLocation_whenListed_thenUnfinishedCheckpointsAreLeftOut() throws IOException {
    create(
        "step-4/manifest.json", "step-8/manifest.set-aside.g1.json", "step-12/shard-0.safetensors");
    assertThat(SavedStates.checkpoints(folder))
        .isEqualTo(new Fact.Listed(Fact.Place.STORAGE, Set.of(4L), Set.of(8L)));
  }

  @Test
  void givenOutputFolder_whenListed_thenTornCheckpointsAreLeftOut() throws IOException {
    create(
        "step-10",
        "unfinished",
        "checkpoint-30/trainer_state.json",
        "checkpoint-30/rng_state_0.pth");
    create(
        "checkpoint-20/trainer_state.json",
        "checkpoint-20/rng_state_0.pth",
        "checkpoint-20/rng_state_1.pth");
    assertThat(SavedStates.own(folder).steps()).containsExactly(10L, 20L);
  }

  @Test
  void givenShards_whenRankOrGenerationDiffers_thenTheirStepIsNotWhole() {
    var points =
        Set.of(
            new SnapshotPoint(4, 1, 0, 2), new SnapshotPoint(4, 1, 1, 2),
            new SnapshotPoint(8, 1, 0, 2), new SnapshotPoint(8, 2, 1, 2));
    assertThat(SavedStates.newestWhole(points, 2)).isEqualTo(4);
    assertThat(SavedStates.newestWhole(points, 1)).isEqualTo(8);
  }

  private void create(String... names) throws IOException {
    for (var name : names) {
      Files.createDirectories(folder.resolve(name).getParent());
      Files.writeString(folder.resolve(name), "content");
    }
  }
}
