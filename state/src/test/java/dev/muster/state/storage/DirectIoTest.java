package dev.muster.state.storage;

import static java.nio.file.StandardOpenOption.READ;
import static java.nio.file.StandardOpenOption.WRITE;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.os.SmallJvm;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Large shards, which bypass the page cache where the file system allows it. */
class DirectIoTest {
  private static final int MIB = 1 << 20;

  @TempDir private Path folder;

  private Path shardFile() {
    return folder.resolve("step-7/shard-0.g1.safetensors");
  }

  @ParameterizedTest
  @ValueSource(longs = {1, 2, 3})
  void givenLargeShard_whenWrittenAndRead_thenItIsWhole_andNotInThePageCache(long seed)
      throws IOException {
    try (var arena = Arena.ofShared()) {
      var shard = new LargeShardProcess(folder, seed, arena);
      shard.write();
      assertThat(shard.read()).isEmpty();
      try (var file = FileChannel.open(shardFile())) {
        assertThat(file.map(FileChannel.MapMode.READ_ONLY, 20 * MIB, MIB, arena).isLoaded())
            .isEqualTo(Files.getFileStore(folder).type().equals("tmpfs"));
      }
    }
  }

  @Test
  void givenChangedByteThatOnlyThePageCacheHas_whenRead_thenItIsFound() throws IOException {
    try (var arena = Arena.ofShared()) {
      var shard = new LargeShardProcess(folder, 4, arena);
      shard.write();
      try (var file = FileChannel.open(shardFile(), READ, WRITE)) {
        var one = ByteBuffer.allocate(1);
        file.read(one, 40 * MIB);
        file.write(ByteBuffer.wrap(new byte[] {(byte) ~one.get(0)}), 40 * MIB);
      }
      assertThat(shard.read()).singleElement().asString().contains("bytes changed");
    }
  }

  @Test
  void givenRangesAtAnyPlace_whenReadInPiecesOfAnySize_thenTheyHaveTheFilesBytes()
      throws IOException {
    var random = new Random(5);
    var content = new byte[13 * MIB + 777];
    random.nextBytes(content);
    try (var file = new PosixDisk().open(Files.write(folder.resolve("file"), content))) {
      for (int round = 0; round < 20; round++) {
        int at = random.nextInt(8 * MIB);
        int end = round % 2 == 0 ? content.length : random.nextInt(at + 4 * MIB, content.length);
        try (var range = file.range(at, end - at)) {
          while (at < end) {
            int bytes = Math.min(end - at, 1 + random.nextInt(1 << random.nextInt(1, 24)));
            var piece = MemorySegment.ofArray(new byte[bytes]);
            range.read(piece);
            assertThat(piece.mismatch(MemorySegment.ofArray(content).asSlice(at, bytes)))
                .as("round=%d offset=%d", round, at)
                .isEqualTo(-1);
            at += bytes;
          }
        }
      }
    }
  }

  @Test
  void givenFileThatEndsWithinTheRange_whenRead_thenItIsCalledTruncated() throws IOException {
    var path = Files.write(folder.resolve("file"), new byte[5 * MIB + 3]);
    try (var file = new PosixDisk().open(path);
        var range = file.range(1, 6 * MIB)) {
      assertThatThrownBy(() -> range.read(MemorySegment.ofArray(new byte[6 * MIB])))
          .isInstanceOf(DamagedCheckpointException.class)
          .hasMessageContaining("actualBytes=" + (5 * MIB + 3));
    }
  }

  /** Of these file systems, ramfs refuses both direct I/O and preallocation. */
  @Tag("slow")
  @ParameterizedTest
  @ValueSource(
      strings = {"tmpfs", "ramfs", "overlay -o lowerdir=lower,upperdir=upper,workdir=work"})
  void givenAnotherFileSystem_whenLargeShardIsWrittenAndRead_thenItIsWhole(String type)
      throws Exception {
    assertThat(runOn(type)).contains("the shard is whole");
  }

  @Tag("slow")
  @Test
  void givenFullDisk_whenLargeShardIsWritten_thenTheErrorSaysSo_andNoFileIsLeft() throws Exception {
    assertThat(runOn("tmpfs -o size=50m"))
        .contains("cannot write checkpoint file", "No space left")
        .doesNotContain("left behind");
  }

  @Tag("slow")
  @Test
  void givenFuseMount_whenLargeShardIsWrittenAndRead_thenItIsWhole() throws Exception {
    assertThat(runAfter("bindfs lower mounted")).contains("the shard is whole");
  }

  private String runOn(String type) throws Exception {
    return runAfter("mount -t " + type + " none mounted");
  }

  private String runAfter(String mount) throws Exception {
    var script =
        """
        mkdir lower upper work mounted && %s && "$@"
        find mounted -type f -printf 'left behind: %%p\\n'
        umount mounted
        """
            .formatted(mount);
    var command = new ArrayList<>(List.of("unshare", "--map-root-user", "--mount"));
    command.addAll(List.of("sh", "-c", script, "sh"));
    command.addAll(SmallJvm.command(LargeShardProcess.class, List.of("mounted")));
    var process =
        new ProcessBuilder(command).directory(folder.toFile()).redirectErrorStream(true).start();
    var output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
    process.waitFor();
    return output;
  }
}
