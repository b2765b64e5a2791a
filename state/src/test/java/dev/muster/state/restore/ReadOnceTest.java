package dev.muster.state.restore;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.collectives.DType;
import dev.muster.state.restore.ModelState.Tensor;
import dev.muster.state.snapshot.SnapshotPlaces;
import dev.muster.state.snapshot.SnapshotPoint;
import dev.muster.state.snapshot.SnapshotWriter;
import dev.muster.state.storage.Catalog;
import dev.muster.state.storage.CheckpointWriter;
import dev.muster.state.storage.MovedBytes;
import dev.muster.state.storage.PosixStorage;
import dev.muster.state.storage.Verification.Depth;
import dev.muster.state.transfer.TransferPool;
import dev.muster.worker.NamedTensor;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.lang.foreign.Arena;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.zip.CRC32C;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** States of many blocks, whose rows and tensors do not end where blocks do. */
class ReadOnceTest {
  private static final long MIB = 1 << 20;
  private static final List<Tensor> MODEL =
      List.of(
          new Tensor("rows/a", DType.FLOAT32, List.of(2003L, 1001L)),
          new Tensor("rows/b", DType.FLOAT32, List.of(7L, 3L)),
          new Tensor("grid/c", DType.BFLOAT16, List.of(1200L, 3003L)),
          new Tensor("steps", DType.INT64, List.of()));

  @TempDir private Path folder;

  @BeforeAll
  static void start() {
    TransferPool.startStreams();
  }

  private PosixStorage store(List<Tensor> model, int ranks) throws IOException {
    var storage = new PosixStorage(folder);
    var writer = new CheckpointWriter(storage, "run-1");
    var states = ModelState.full(model, ranks, ModelState::standard);
    for (int rank = 0; rank < ranks; rank++) {
      writer.writePart(9, 2, ranks, writer.writeShard(9, 2, rank, states.get(rank)));
    }
    writer.commitParts("job", 9, 2, ranks);
    return storage;
  }

  private Path shard(int rank) {
    return folder.resolve("step-9/shard-" + rank + ".g2.safetensors");
  }

  private void asEarlierReleasesWroteIt() throws IOException {
    var manifest = folder.resolve("step-9/manifest.json");
    Files.writeString(
        manifest, Files.readString(manifest).replaceAll(",\"blockCrc32c\":\"[^\"]*\"", ""));
  }

  /** Returns how many bytes were read. */
  private long restore(List<Tensor> model, List<NamedTensor> rank) throws IOException {
    try (var source = CheckpointSource.open(new PosixStorage(folder), 9)) {
      long before = MovedBytes.total();
      Restore.load(source, rank);
      long read = MovedBytes.total() - before;
      ModelState.assertFull(model, rank, "restored");
      return read;
    }
  }

  private static List<NamedTensor> rank(int rank, int ranks) {
    return ModelState.empty(MODEL, ranks, ModelState::standard).get(rank);
  }

  @ParameterizedTest(name = "of an earlier release: {0}")
  @ValueSource(booleans = {false, true})
  void givenACheckpoint_whenAllIsRestored_thenEachByteIsReadOnce(boolean earlier)
      throws IOException {
    store(MODEL, 2);
    if (earlier) {
      asEarlierReleasesWroteIt();
    }
    long stored = Files.size(shard(0)) + Files.size(shard(1));
    assertThat(restore(MODEL, rank(0, 1))).isBetween(stored - 1000, stored);
  }

  @Test
  void givenAScalarInAnotherRanksFile_whenRestored_thenTheRestOfThatFileIsNotRead()
      throws IOException {
    store(MODEL, 2);
    assertThat(restore(MODEL, rank(1, 2))).isLessThan(Files.size(shard(1)) + 1000);
  }

  @Test
  void givenOtherRowsAndColumns_whenRestoredFromStorageOrMemory_thenEachRankHasItsBox()
      throws IOException {
    store(MODEL, 4);
    var places = new SnapshotPlaces(folder.resolve("shm"), folder.resolve("disk"), _ -> {});
    var names = new ArrayList<String>();
    for (var state : ModelState.full(MODEL, 4, ModelState::standard)) {
      try (var writer = new SnapshotWriter(places, "rank-" + names.size())) {
        writer.save(new SnapshotPoint(9, 2, names.size(), 4), state);
      }
      names.add("rank-" + names.size());
    }
    for (int rank = 0; rank < 3; rank++) {
      restore(MODEL, rank(rank, 3));
      try (var source = SnapshotSource.open(places, names, 2, 9)) {
        var tensors = rank(rank, 3);
        Restore.load(source, tensors);
        ModelState.assertFull(MODEL, tensors, "from memory");
      }
    }
  }

  @ParameterizedTest(name = "of an earlier release: {0}")
  @ValueSource(booleans = {false, true})
  void givenOneChangedByteAnywhere_whenRestored_thenItIsFound(boolean earlier) throws IOException {
    final var storage = store(MODEL, 1);
    if (earlier) {
      asEarlierReleasesWroteIt();
    }
    long size = Files.size(shard(0));
    var tensors = rank(0, 1);
    for (long at : new long[] {0, 30, MIB, 5 * MIB + 1, size - 1}) {
      invert(at);
      assertThatThrownBy(() -> restore(MODEL, tensors), "at %d", at)
          .isInstanceOf(UnusableStateException.class)
          .hasMessageContaining("kind=DAMAGED file=shard-0.g2.safetensors");
      assertThat(new Catalog(storage).verify(9, Depth.BYTES).valid()).isFalse();
      invert(at);
    }
    assertThat(new Catalog(storage).verify(9, Depth.BYTES).reason()).isEqualTo("whole");
  }

  private void invert(long at) throws IOException {
    try (var file = new RandomAccessFile(shard(0).toFile(), "rw")) {
      file.seek(at);
      int value = file.read();
      file.seek(at);
      file.write(~value);
    }
  }

  /** Earlier releases verify a shard by that checksum alone. */
  @Test
  void givenAShardOfSeveralRanges_whenWritten_thenTheManifestHasTheChecksumOfTheFile()
      throws IOException {
    var model = List.of(new Tensor("rows/large", DType.UINT8, List.of(35 * MIB + 5)), MODEL.get(1));
    store(model, 1);
    var crc = new CRC32C();
    crc.update(Files.readAllBytes(shard(0)));
    assertThat(folder.resolve("step-9/manifest.json"))
        .content()
        .contains("\"format\":1,", "\"crc32c\":" + crc.getValue() + ",");
    restore(model, ModelState.empty(model, 1, ModelState::standard).getFirst());
  }

  @Test
  void givenMemoryThatOnlyOneThreadMayTouch_whenRestored_thenItIsFilled() throws IOException {
    store(MODEL, 2);
    try (var arena = Arena.ofConfined()) {
      var memory = arena.allocate(4L * 2003 * 1001);
      var shape = new long[] {2003, 1001};
      restore(MODEL, List.of(NamedTensor.replicated("rows/a", DType.FLOAT32, shape, memory)));
    }
  }
}
