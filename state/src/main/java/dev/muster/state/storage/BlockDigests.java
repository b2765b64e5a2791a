package dev.muster.state.storage;

import dev.muster.state.storage.ShardBlocks.Block;
import java.io.ByteArrayOutputStream;
import java.lang.foreign.MemorySegment;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import java.util.Objects;

/**
 * The SHA-256 digests of those blocks of a shard that a script may unpickle. Pickles and a
 * framework's files are stored as tensors of bytes, so tensors of other types cost no time. Part of
 * the format. Different threads may work on different blocks.
 */
final class BlockDigests {
  /** 128 bits resist a forgery of given bytes, and keep the manifest of terabytes small. */
  private static final int BYTES = 16;

  private final byte[][] byBlock;

  /** Begins without any digest. */
  BlockDigests(int blocks) {
    byBlock = new byte[blocks][];
  }

  /** Returns whether a block has a digest. */
  static boolean covers(Block block) {
    return block.tensor() != null && block.tensor().dtype() == ElementType.U8;
  }

  /** Reads the text that {@link #encode} wrote for the same blocks. */
  static BlockDigests decode(String text, List<Block> blocks) throws DamagedCheckpointException {
    byte[] bytes;
    try {
      bytes = Base64.getDecoder().decode(text);
    } catch (IllegalArgumentException e) {
      throw new DamagedCheckpointException("the digests of the blocks are not Base64", e);
    }
    var covered = blocks.stream().filter(BlockDigests::covers).toList();
    if (bytes.length != (long) covered.size() * BYTES) {
      throw new DamagedCheckpointException(
          "the manifest has digests of other blocks: expectedBlocks=%d actualBlocks=%d"
              .formatted(covered.size(), bytes.length / BYTES));
    }
    var digests = new BlockDigests(blocks.size());
    for (int i = 0; i < covered.size(); i++) {
      digests.byBlock[covered.get(i).number()] =
          Arrays.copyOfRange(bytes, i * BYTES, (i + 1) * BYTES);
    }
    return digests;
  }

  /** Computes the digest of a block if it needs one, and compares it with the known digest. */
  void take(Block block, MemorySegment bytes) throws DamagedCheckpointException {
    if (!covers(block)) {
      return;
    }
    var actual = digest(bytes);
    var expected = byBlock[block.number()];
    if (expected != null && !MessageDigest.isEqual(expected, actual)) {
      throw new DamagedCheckpointException(
          "bytes were changed after they were signed: tensor=%s offset=%d"
              .formatted(block.tensor().name(), block.offset()));
    }
    byBlock[block.number()] = actual;
  }

  /** Returns the digests as a manifest has them: in the order of the file, in Base64. */
  String encode() {
    var all = new ByteArrayOutputStream();
    Arrays.stream(byBlock).filter(Objects::nonNull).forEach(all::writeBytes);
    return Base64.getEncoder().encodeToString(all.toByteArray());
  }

  private static byte[] digest(MemorySegment bytes) {
    try {
      var sha256 = MessageDigest.getInstance("SHA-256");
      sha256.update(bytes.asByteBuffer());
      return Arrays.copyOf(sha256.digest(), BYTES);
    } catch (NoSuchAlgorithmException e) {
      throw new IllegalStateException("every JDK has SHA-256", e);
    }
  }
}
