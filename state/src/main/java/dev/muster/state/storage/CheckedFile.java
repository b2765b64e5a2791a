package dev.muster.state.storage;

import dev.muster.state.storage.ShardBlocks.Block;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.TreeMap;

/**
 * A shard file whose reads compare the checksum of each block that they touch, so a reader of one
 * model need not verify the optimizer's state. Consecutive reads take each byte once. One thread.
 */
final class CheckedFile implements StoredFile {
  private final StoredFile file;
  private final TreeMap<Long, Block> blocks = new TreeMap<>(); // by offset
  private final int[] checksums;
  private Block held; // the last block of which only a part was wanted
  private MemorySegment content = MemorySegment.NULL;

  CheckedFile(StoredFile file, Manifest.Shard shard) throws DamagedCheckpointException {
    this.file = file;
    var all = ShardBlocks.of(shard.tensors(), shard.sizeBytes());
    all.forEach(block -> blocks.put(block.offset(), block));
    this.checksums = ShardBlocks.decode(shard.blockCrc32c(), all.size());
  }

  @Override
  public void read(long offset, MemorySegment target) throws IOException {
    long end = offset + target.byteSize();
    for (long at = offset; at < end; ) {
      var block = blocks.floorEntry(at).getValue();
      if (at >= block.end()) {
        throw new DamagedCheckpointException(
            "no tensor is there: file=" + name() + " offset=" + at);
      }
      var rest = target.asSlice(at - offset);
      at +=
          block.offset() == at && block.end() <= end
              ? readWhole(at, rest)
              : readPart(block, at, rest);
    }
  }

  /** Reads the whole blocks that fit, in one request, and returns their bytes. */
  private long readWhole(long offset, MemorySegment target) throws IOException {
    long end = offset + target.byteSize();
    var whole =
        blocks.tailMap(offset).values().stream().takeWhile(each -> each.end() <= end).toList();
    long bytes = whole.getLast().end() - offset;
    fetch(offset, target.asSlice(0, bytes));
    for (var block : whole) {
      check(block, target.asSlice(block.offset() - offset, block.bytes()));
    }
    return bytes;
  }

  private long readPart(Block block, long offset, MemorySegment target) throws IOException {
    if (!block.equals(held)) {
      held = null;
      if (content.byteSize() < block.bytes()) {
        content = Arena.ofAuto().allocate(Math.max(block.bytes(), ShardBlocks.BYTES));
      }
      fetch(block.offset(), content.asSlice(0, block.bytes()));
      check(block, content.asSlice(0, block.bytes()));
      held = block;
    }
    long bytes = Math.min(target.byteSize(), block.end() - offset);
    MemorySegment.copy(content, offset - block.offset(), target, 0, bytes);
    return bytes;
  }

  /** Through the page cache, the kernel reads ahead while this thread compares checksums. */
  private void fetch(long offset, MemorySegment target) throws IOException {
    if (file instanceof PosixFile onDisk) {
      onDisk.readCached(offset, target);
    } else {
      file.read(offset, target);
    }
  }

  private void check(Block block, MemorySegment bytes) throws DamagedCheckpointException {
    if (Crc32c.of(bytes) != checksums[block.number()]) {
      throw new DamagedCheckpointException(
          "wrong checksum: file=" + name() + " offset=" + block.offset());
    }
  }

  @Override
  public String name() {
    return file.name();
  }

  @Override
  public long sizeBytes() throws IOException {
    return file.sizeBytes();
  }

  @Override
  public long seekBytes() {
    return file.seekBytes();
  }

  @Override
  public void close() throws IOException {
    file.close();
  }
}
