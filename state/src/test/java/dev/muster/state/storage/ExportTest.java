package dev.muster.state.storage;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.collectives.DType;
import dev.muster.worker.NamedTensor;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.ValueLayout;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class ExportTest {
  @TempDir private Path folder;
  private PosixStorage storage;

  @BeforeEach
  void storage() {
    storage = new PosixStorage(folder.resolve("checkpoints"));
  }

  private Path export(long step, int worldSize) throws IOException {
    Checkpoints.write(storage, step, 1, worldSize);
    var target = folder.resolve("model-" + worldSize + ".safetensors");
    try (var reader = CheckpointReader.open(storage, step)) {
      Export.write(reader, target);
    }
    return target;
  }

  @Test
  void givenShards_whenExported_thenPythonReadsTheWholeTensors() throws Exception {
    assertThat(Python.read(export(100, 3), folder))
        .containsExactly(
            line(0, "I64 -"), line(1, "F64 3"), line(2, "F32 7,5"), line(3, "BF16 3,8"));
  }

  private static String line(int position, String typeAndShape) {
    var name = List.of("scalar", "replica", "rows", "columns").get(position);
    var tensor = Checkpoints.empty(0, 1).stream().filter(t -> t.name().equals(name)).findFirst();
    var hex = HexFormat.of().formatHex(Checkpoints.whole(100, tensor.orElseThrow()));
    return name + " " + typeAndShape + " " + hex;
  }

  @Test
  void givenTheSameStateOfAnyWorldSize_whenExported_thenTheSameFile() throws IOException {
    var expected = Files.readAllBytes(export(100, 1));
    for (int worldSize = 2; worldSize <= 8; worldSize++) {
      storage.delete(100);
      assertThat(Files.readAllBytes(export(100, worldSize)))
          .as("worldSize=%s", worldSize)
          .isEqualTo(expected);
    }
  }

  @ParameterizedTest
  @ValueSource(ints = {-1, 0, 1, 5_000_003})
  void givenAFileOfSeveralRanges_whenExported_thenEachByteIsInItsPlace(int more)
      throws IOException {
    int headerBytes = (int) Files.size(exportBytes(1, new byte[10_000_000])) - 10_000_000;
    var content = new byte[(int) (2 * AtomicFile.RANGE_BYTES) - headerBytes + more];
    new Random(more).nextBytes(content);
    var exported = Files.readAllBytes(exportBytes(2, content));
    assertThat(Arrays.mismatch(exported, headerBytes, exported.length, content, 0, content.length))
        .isEqualTo(-1);
  }

  private Path exportBytes(long step, byte[] content) throws IOException {
    var writer = new CheckpointWriter(storage, "run-1");
    var memory = Arena.ofAuto().allocateFrom(ValueLayout.JAVA_BYTE, content);
    var tensor = NamedTensor.replicated("bytes", DType.UINT8, new long[] {content.length}, memory);
    writer.writePart(step, 1, 1, writer.writeShard(step, 1, 0, List.of(tensor)));
    writer.commitParts("job", step, 1, 1);
    try (var reader = CheckpointReader.open(storage, step)) {
      Export.write(reader, folder.resolve("bytes.safetensors"));
    }
    return folder.resolve("bytes.safetensors");
  }

  @Test
  void givenAShardIsGone_whenExported_thenAnErrorAndTheFormerFileStays() throws IOException {
    var target = export(100, 2);
    var former = Files.readAllBytes(target);
    Files.delete(folder.resolve("checkpoints/step-100/shard-1.g1.safetensors"));
    try (var reader = CheckpointReader.open(storage, 100)) {
      assertThatThrownBy(() -> Export.write(reader, target)).isInstanceOf(IOException.class);
    }
    assertThat(target).hasBinaryContent(former);
    try (var files = Files.list(folder)) {
      assertThat(files.map(f -> f.getFileName().toString()))
          .containsExactlyInAnyOrder("checkpoints", "model-2.safetensors");
    }
  }
}
