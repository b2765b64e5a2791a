package dev.muster.benchmarks.install;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.e2e.CheckpointsGuide;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(900)
@Tag("tasks")
class CheckpointsInBucketTest {
  @TempDir Path folder;

  @Test
  void givenBucket_whenTheGuideIsTyped_thenEachCommandDoesWhatItSays() throws Exception {
    try (var store = new ObjectStore()) {
      var guide = new CheckpointsGuide(folder, store.uri(), store.keys());
      guide.follow();

      var other = store.uri().replace("/run?", "/other?");
      var line =
          "muster run --name other --from llama@12 --checkpoints '%s' --elastic --nproc-per-node 1"
              + " train.py --lr 1e-5";
      assertThat(guide.type(line.formatted(other)))
          .contains("step 13 of 1")
          .doesNotContain("step 12 of");
      assertThat(store.objects()).contains("other/step-15/manifest.json");

      guide.type(
          "muster checkpoints prune other --all --yes; muster checkpoints prune llama --all --yes");
      assertThat(store.objects()).allMatch(key -> key.endsWith("/"));
    }
  }
}
