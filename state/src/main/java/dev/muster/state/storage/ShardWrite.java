package dev.muster.state.storage;

import dev.muster.state.storage.ShardBlocks.Block;
import dev.muster.state.transfer.Transfer;
import dev.muster.state.transfer.TransferPool;
import dev.muster.worker.NamedTensor;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/**
 * Writes one shard file in ranges, as many at once as its storage takes. The thread that sends a
 * range also obtains its checksums. One use.
 */
final class ShardWrite {
  private final MemorySegment header;
  private final Map<String, NamedTensor> tensors;
  private final CheckpointWriter.Lender lender;
  private final List<Block> blocks;
  private final int[] checksums;
  private final BlockDigests digests;
  private long seenBytes = MovedBytes.total();

  /**
   * Prepares the write.
   *
   * @param tensors by name
   * @param blocks the blocks of the whole file
   * @param digests gets the digests of these blocks
   */
  ShardWrite(
      byte[] header,
      Map<String, NamedTensor> tensors,
      List<Block> blocks,
      BlockDigests digests,
      CheckpointWriter.Lender lender) {
    this.header = MemorySegment.ofArray(header);
    this.tensors = tensors;
    this.lender = lender;
    this.blocks = blocks;
    this.digests = digests;
    this.checksums = new int[blocks.size()];
  }

  /** Writes and finishes the file, and returns the checksums of its blocks. */
  int[] writeTo(PendingFile out) throws IOException {
    long sizeBytes = blocks.getLast().end();
    var ranges = out.divide(sizeBytes);
    var transfers = new ArrayList<Transfer>();
    int first = 0;
    for (long at = 0; at < sizeBytes; at += ranges.bytes()) {
      while (blocks.get(first).end() <= at) {
        first++;
      }
      transfers.add(range(out, first, at, Math.min(sizeBytes, at + ranges.bytes())));
    }
    (tensors.values().stream().map(NamedTensor::memory).anyMatch(TransferPools::isConfined)
            ? TransferPool.SEQUENTIAL
            : ranges.pool())
        .run(transfers, sizeBytes, this::renewIfMoving);
    lender.renew();
    out.finish();
    return checksums;
  }

  /** A block belongs to the range in which it begins. */
  private Transfer range(PendingFile out, int firstBlock, long from, long to) {
    return () -> {
      var slices = new ArrayList<MemorySegment>();
      for (int i = firstBlock; i < blocks.size() && blocks.get(i).offset() < to; i++) {
        var block = blocks.get(i);
        if (block.offset() >= from) {
          checksums[i] = checksum(block);
          digests.take(block, memory(block));
        }
        long start = Math.max(from, block.offset());
        slices.add(
            memory(block).asSlice(start - block.offset(), Math.min(to, block.end()) - start));
      }
      out.writeRange(from, slices);
    };
  }

  private int checksum(Block block) {
    return block.tensor() == null
        ? Crc32c.of(header)
        : lender.checksum(block.tensor().name(), block.offsetInTensor(), memory(block));
  }

  private MemorySegment memory(Block block) {
    return block.tensor() == null
        ? header
        : tensors
            .get(block.tensor().name())
            .memory()
            .asSlice(block.offsetInTensor(), block.bytes());
  }

  /**
   * Keeps the snapshot's memory while this write waits for other shards, but not while the storage
   * hangs.
   */
  private void renewIfMoving() {
    long moved = MovedBytes.total();
    if (moved != seenBytes) {
      seenBytes = moved;
      lender.renew();
    }
  }
}
