package dev.muster.state.storage;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Comparator;
import java.util.List;

/**
 * The blocks of a shard file that have a checksum of their own: the header, then each tensor in
 * blocks of {@link #BYTES} from its first byte. No block spans two tensors, so a rank that needs a
 * scalar from another rank's file reads and verifies just that scalar. Part of the format; pure.
 */
final class ShardBlocks {
  static final int BYTES = 1 << 20;

  /**
   * One block.
   *
   * @param number its place among the file's checksums
   * @param tensor null for the header
   * @param offset in the file
   */
  record Block(int number, Manifest.Tensor tensor, long offset, long bytes) {
    long end() {
      return offset + bytes;
    }

    long offsetInTensor() {
      return offset - tensor.offset();
    }
  }

  private ShardBlocks() {}

  /** Returns the blocks in the order of the file. */
  static List<Block> of(List<Manifest.Tensor> tensors, long fileBytes) {
    var sorted =
        tensors.stream().sorted(Comparator.comparingLong(Manifest.Tensor::offset)).toList();
    var blocks = new ArrayList<Block>();
    blocks.add(new Block(0, null, 0, sorted.isEmpty() ? fileBytes : sorted.getFirst().offset()));
    for (var tensor : sorted) {
      long size = tensor.sizeBytes();
      for (long at = 0; at < size; at += BYTES) {
        blocks.add(
            new Block(blocks.size(), tensor, tensor.offset() + at, Math.min(BYTES, size - at)));
      }
    }
    return blocks;
  }

  /** Returns the checksum of the file from the checksums of all its blocks. */
  static long fileChecksum(List<Block> blocks, int[] checksums) {
    int crc = 0;
    for (var block : blocks) {
      crc = Crc32c.combine(crc, checksums[block.number], block.bytes);
    }
    return Integer.toUnsignedLong(crc);
  }

  /** Returns the checksums as a manifest has them: four bytes each, big-endian, in Base64. */
  static String encode(int[] checksums) {
    var bytes = ByteBuffer.allocate(checksums.length * Integer.BYTES);
    bytes.asIntBuffer().put(checksums);
    return Base64.getEncoder().encodeToString(bytes.array());
  }

  /** Decodes the checksums of the given number of blocks. */
  static int[] decode(String text, int blocks) throws DamagedCheckpointException {
    byte[] bytes;
    try {
      bytes = Base64.getDecoder().decode(text);
    } catch (IllegalArgumentException e) {
      throw new DamagedCheckpointException("the checksums of the blocks are not Base64", e);
    }
    if (bytes.length != (long) blocks * Integer.BYTES) {
      throw new DamagedCheckpointException(
          "the manifest has checksums of other blocks: expectedBlocks=%d actualBlocks=%d"
              .formatted(blocks, bytes.length / Integer.BYTES));
    }
    var checksums = new int[blocks];
    ByteBuffer.wrap(bytes).asIntBuffer().get(checksums);
    return checksums;
  }
}
