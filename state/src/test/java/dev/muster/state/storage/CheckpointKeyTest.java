package dev.muster.state.storage;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.collectives.DType;
import dev.muster.protocol.wire.Secret;
import dev.muster.state.restore.CheckpointSource;
import dev.muster.state.restore.Restore;
import dev.muster.worker.NamedTensor;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** No byte that a script may unpickle is loaded unless the run's key has signed it. */
class CheckpointKeyTest {
  private static final int SIZE = 3 * ShardBlocks.BYTES;
  private static final String NAME = "muster.rest";

  private final CheckpointKey key = new CheckpointKey(Secret.random());
  private final byte[] pickle = new byte[SIZE];
  private final List<String> said = new ArrayList<>();

  @TempDir private Path root;
  private CheckpointStorage storage;

  @BeforeEach
  void open() {
    storage = new PosixStorage(root);
    new Random(1).nextBytes(pickle);
  }

  private static NamedTensor bytes(byte[] all, int from, int to) {
    var memory = MemorySegment.ofArray(all).asSlice(from, to - from);
    return new NamedTensor(NAME, DType.UINT8, new long[] {SIZE}, new long[][] {{from, to}}, memory);
  }

  /** Two ranks write half of the pickle each. */
  private void write(long step, CheckpointKey signer) throws IOException {
    var writer = new CheckpointWriter(storage, "run", signer);
    for (int rank = 0; rank < 2; rank++) {
      var half = bytes(pickle, rank * SIZE / 2, (rank + 1) * SIZE / 2);
      writer.writePart(step, 1, 2, writer.writeShard(step, 1, rank, List.of(half)));
    }
    writer.commitParts("job", step, 1, 2);
  }

  /** Reads a range that spans both shards, as a rank of another world size does. */
  private void assertLoads(long step) throws IOException {
    var read = new byte[SIZE];
    var source = CheckpointSource.open(storage, step).signedBy(key, "muster checkpoints sign X");
    Restore.load(source, List.of(bytes(read, 100, SIZE)));
    assertThat(Arrays.mismatch(read, 100, SIZE, pickle, 100, SIZE)).isEqualTo(-1);
  }

  private Path manifest(long step) {
    return root.resolve("step-" + step).resolve(CheckpointStorage.MANIFEST);
  }

  /** Changes the last byte, and mends the checksums. */
  private void edit(long step) throws IOException {
    var before = CheckpointReader.manifest(storage, step);
    var shard = before.shards().getLast();
    var file = manifest(step).resolveSibling(shard.file());
    var content = Files.readAllBytes(file);
    content[content.length - 1]++;
    Files.write(file, content);
    var blocks = ShardBlocks.of(shard.tensors(), shard.sizeBytes());
    var all = MemorySegment.ofBuffer(ByteBuffer.wrap(content));
    var sums =
        blocks.stream().mapToInt(b -> Crc32c.of(all.asSlice(b.offset(), b.bytes()))).toArray();
    var mended =
        new Manifest.Shard(
            shard.rank(),
            shard.file(),
            shard.sizeBytes(),
            ShardBlocks.fileChecksum(blocks, sums),
            shard.tensors(),
            ShardBlocks.encode(sums),
            shard.blockSha256(),
            shard.signature());
    var shards = List.of(before.shards().getFirst(), mended);
    Files.write(manifest(step), ManifestJson.encode(before.with(shards)));
  }

  @Test
  void givenEditedBytesWithMendedChecksums_whenLoadedOrVerified_thenTheyAreRefused()
      throws IOException {
    write(1, key);
    assertLoads(1);
    edit(1);
    assertThatThrownBy(() -> assertLoads(1)).hasMessageContaining("changed after they were signed");
    assertThat(new Catalog(storage).verify(1, Verification.Depth.BYTES).valid()).isFalse();
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          ,"signature":"\\w+"                  | ''                 | it has no signature
          ,"(signature)":"\\w+"}]              | }]                 | it has no signature
          ,"blockSha256":"[^"]+"               | ''                 | it was changed
          "blockSha256":"....                  | "blockSha256":"AAAA | it was changed
          "U8"                                 | "I8"               | it was changed
          muster.rest                          | muster.rank.0      | it was changed
          "run":"run"                          | "run":"other"      | it was changed
          """)
  void givenAnEditedManifest_whenOpened_thenItIsRefusedWithTheCommandThatAcceptsIt(
      String pattern, String replacement, String reason) throws IOException {
    write(1, key);
    Files.writeString(manifest(1), Files.readString(manifest(1)).replaceAll(pattern, replacement));
    assertThatThrownBy(() -> assertLoads(1)).hasMessageContainingAll(reason, "checkpoints sign X");
  }

  @Test
  void givenUnsignedAndForeignCheckpoints_whenAdopted_thenOnlyTheUserGetsTheForeignSigned()
      throws IOException {
    write(1, null);
    write(2, new CheckpointKey(Secret.random()));
    var adoption = new Adoption(storage, key, said::add);
    assertThat(adoption.foreignSteps()).containsExactly(2L, 1L);

    adoption.signUnsigned();
    assertLoads(1);
    assertThatThrownBy(() -> assertLoads(2)).hasMessageContaining("another token");

    adoption.signAll();
    assertLoads(2);
    edit(1);
    assertThatThrownBy(() -> assertLoads(1)).hasMessageContaining("changed after they were signed");
  }

  @Test
  void givenADamagedCheckpoint_whenAdopted_thenItStaysAsItIsAndTheOlderOneLoads()
      throws IOException {
    write(1, null);
    write(2, null);
    Files.delete(manifest(2).resolveSibling(CheckpointStorage.shardFile(1, 1)));
    var before = Files.readString(manifest(2));

    new Adoption(storage, key, said::add).signUnsigned();

    assertThat(manifest(2)).hasContent(before);
    assertThat(said).anyMatch(line -> line.contains("step 2 is damaged"));
    assertLoads(1);
  }

  @Test
  void givenOnlyNumbers_whenWritten_thenNothingIsHashed() throws IOException {
    var weights =
        NamedTensor.replicated(
            "w", DType.FLOAT32, new long[] {4}, MemorySegment.ofArray(new byte[16]));
    var shard = new CheckpointWriter(storage, "run", key).writeShard(1, 1, 0, List.of(weights));
    assertThat(shard.blockSha256()).isEmpty();
    assertThat(shard.signature()).isNotEmpty();
  }
}
