package dev.muster.state.storage;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LargeManifestTest {
  private static final int RANKS = 16;
  private static final int TENSORS = 1000;

  private static Manifest manifest(long step) {
    var shards = IntStream.range(0, RANKS).mapToObj(LargeManifestTest::shard).toList();
    return Checkpoints.manifest(step, 1, RANKS, shards);
  }

  private static Manifest.Shard shard(int rank) {
    var box = Box.of(new long[][] {{rank, rank + 1}});
    var tensors =
        IntStream.range(0, TENSORS)
            .mapToObj(n ->
                new Manifest.Tensor(
                    "layer." + n, ElementType.U8, List.of((long) RANKS), box, 8 + n))
            .toList();
    return new Manifest.Shard(
        rank, CheckpointStorage.shardFile(rank, 1), 8 + TENSORS, 0, tensors, "", "", "");
  }

  @Test
  void givenManyShards_whenDecoded_thenTheyShareNamesShapesAndBoxes() throws IOException {
    var decoded = ManifestJson.decode("manifest", ManifestJson.encode(manifest(1)));
    assertThat(decoded).isEqualTo(manifest(1));
    var first = decoded.shards().getFirst().tensors();
    var last = decoded.shards().getLast().tensors();
    assertThat(last.getLast().name()).isSameAs(first.getLast().name());
    assertThat(last.getLast().shape()).isSameAs(first.getFirst().shape());
    assertThat(last.getLast().box()).isSameAs(last.getFirst().box());
  }

  @Test
  void givenARememberedManifest_whenOneOfItsBytesChanges_thenTheDamageIsFound() throws IOException {
    var manifest = manifest(2);
    var json = ManifestJson.encodeChecked(manifest);
    assertThat(ManifestJson.decode("manifest", json.clone())).isSameAs(manifest);
    var changed = new String(json, UTF_8).replaceFirst("layer.500", "layer.50x").getBytes(UTF_8);
    assertThatThrownBy(() -> ManifestJson.decode("manifest", changed))
        .isInstanceOf(DamagedCheckpointException.class)
        .hasMessageContaining("in no shard");
  }

  @Test
  void givenPartsBeyondTheLimit_whenCommitted_thenNoneIsRead(@TempDir Path folder)
      throws IOException {
    var storage = new PosixStorage(folder);
    for (int rank = 0; rank < 3; rank++) {
      Checkpoints.writeRank(storage, 7, 1, rank, 3);
      var part = folder.resolve("step-7").resolve(CheckpointStorage.partFile(rank, 1));
      try (var file = new RandomAccessFile(part.toFile(), "rw")) {
        file.setLength(700_000_000);
      }
    }
    assertThatThrownBy(() -> new CheckpointWriter(storage, "run-1").commitParts("job", 7, 1, 3))
        .hasMessageContaining("manifest would be too long")
        .hasMessageContaining("HSDP");
  }
}
