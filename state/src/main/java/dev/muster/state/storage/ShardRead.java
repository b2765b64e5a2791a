package dev.muster.state.storage;

import dev.muster.state.storage.ShardBlocks.Block;
import dev.muster.state.storage.Verification.Finding;
import dev.muster.state.transfer.Transfer;
import dev.muster.state.transfer.TransientException;
import java.io.Closeable;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * Reads the needed blocks of one shard file once, in ranges that may run at the same time. Each
 * range passes its blocks through a buffer of about 1 MiB, verifies them there, and copies them to
 * their targets. A file of an earlier release has only one checksum, so all of it is read, and it
 * is verified at the end. One use.
 */
final class ShardRead implements Closeable {
  /**
   * A gap of up to this size between two needed blocks is read rather than skipped by another
   * request.
   */
  private static final long GAP_BYTES_MAX = 64 << 10;

  /** The blocks that are read. */
  enum Scope {
    /** The blocks that a target needs. */
    WANTED,
    /**
     * The blocks that have {@link BlockDigests}, which are computed even if the manifest has none.
     */
    DIGESTED,
    ALL
  }

  private final CheckpointStorage storage;
  private final long step;
  private final Manifest.Shard shard;
  private final Map<String, List<VerifiedReader.Target>> targets = new HashMap<>(); // by tensor
  private final List<Block> needed;
  private final boolean whole;
  private final int[] actual; // by block; null unless the whole file is read
  private int[] expected; // by block; null: the manifest has none
  private BlockDigests digests; // null: none are verified or computed
  private StoredFile file; // null while no range needs it
  private int rangesLeft;
  private volatile Finding finding; // the first; null: none

  /** Plans the read. */
  ShardRead(
      CheckpointStorage storage,
      long step,
      Manifest.Shard shard,
      List<VerifiedReader.Target> wanted,
      Scope scope) {
    this.storage = storage;
    this.step = step;
    this.shard = shard;
    wanted.forEach(t -> targets.computeIfAbsent(t.tensor().name(), _ -> new ArrayList<>()).add(t));
    var blocks = ShardBlocks.of(shard.tensors(), shard.sizeBytes());
    var covered = blocks.stream().filter(BlockDigests::covers).toList();
    boolean isIdle = scope == Scope.DIGESTED && covered.isEmpty();
    this.whole = scope == Scope.ALL || shard.blockCrc32c().isEmpty() && !isIdle;
    this.needed = whole ? blocks : scope == Scope.DIGESTED ? covered : needed(blocks);
    this.actual = whole ? new int[blocks.size()] : null;
    try {
      if (blocks.getFirst().bytes()
          > SafetensorsJson.JSON_BYTES_MAX + SafetensorsJson.LENGTH_BYTES) {
        throw new DamagedCheckpointException("the manifest places no tensor after the header");
      }
      if (!shard.blockCrc32c().isEmpty()) {
        expected = ShardBlocks.decode(shard.blockCrc32c(), blocks.size());
      }
      if (!shard.signature().isEmpty()) {
        digests = BlockDigests.decode(shard.blockSha256(), blocks);
      } else if (scope == Scope.DIGESTED) {
        digests = new BlockDigests(blocks.size());
      }
    } catch (DamagedCheckpointException e) {
      fail(e);
    }
  }

  /** The header goes with the first block, so that some rank of any layout verifies it. */
  private List<Block> needed(List<Block> blocks) {
    var chosen = new BitSet();
    for (var block : blocks) {
      if (block.tensor() != null && block.offsetInTensor() == 0) {
        targetsOf(block).forEach(target -> choose(target, block.number(), chosen));
      }
    }
    chosen.set(0, chosen.get(1));
    return chosen.stream().mapToObj(blocks::get).toList();
  }

  private static void choose(VerifiedReader.Target target, int firstBlock, BitSet chosen) {
    var tensor = target.tensor();
    BoxCopy.blocks(tensor.box(), target.box(), tensor.dtype().sizeBytes(), ShardBlocks.BYTES)
        .stream()
        .forEach(block -> chosen.set(firstBlock + block));
  }

  private List<VerifiedReader.Target> targetsOf(Block block) {
    return targets.getOrDefault(block.tensor().name(), List.of());
  }

  long neededBytes() {
    return needed.stream().mapToLong(Block::bytes).sum();
  }

  /** Returns the ranges, each of about this size at most. Called once. */
  List<Transfer> transfers(long rangeBytes) {
    var ranges = neighbours(needed, rangeBytes);
    rangesLeft = ranges.size();
    return ranges.stream().<Transfer>map(range -> () -> read(range)).toList();
  }

  private static List<List<Block>> neighbours(List<Block> blocks, long bytesMax) {
    var groups = new ArrayList<List<Block>>();
    int first = 0;
    for (int next = 1; next <= blocks.size(); next++) {
      if (next == blocks.size()
          || blocks.get(next).offset() - blocks.get(next - 1).end() > GAP_BYTES_MAX
          || blocks.get(next).end() - blocks.get(first).offset() > bytesMax) {
        groups.add(blocks.subList(first, next));
        first = next;
      }
    }
    return groups;
  }

  /** Damage is a finding, so that the other files are still read. */
  private void read(List<Block> range) throws IOException {
    try {
      if (finding == null) {
        read(open(), range);
      }
    } catch (TransientException e) {
      throw e;
    } catch (IOException e) {
      fail(e);
    }
    rangeDone();
  }

  private void read(StoredFile from, List<Block> range) throws IOException {
    long at = range.getFirst().offset();
    long bytes = range.getLast().end() - at;
    long bufferBytes = Math.max(ShardBlocks.BYTES + GAP_BYTES_MAX, range.getFirst().bytes());
    try (var in = from.range(at, bytes);
        var arena = Arena.ofConfined()) {
      var buffer = arena.allocate(Math.min(bytes, bufferBytes), 64);
      for (var together : neighbours(range, ShardBlocks.BYTES)) {
        if (Thread.currentThread().isInterrupted() || finding != null) {
          throw new IOException("the read was cancelled");
        }
        in.read(buffer.asSlice(0, together.getLast().end() - at));
        for (var block : together) {
          take(block, buffer.asSlice(block.offset() - at, block.bytes()));
        }
        at = together.getLast().end();
      }
    }
  }

  private void take(Block block, MemorySegment bytes) throws IOException {
    if (block.tensor() == null) {
      Verifier.requireHeader(
          shard, SafetensorsReader.header(shard.file(), shard.sizeBytes(), bytes));
    }
    int crc = Crc32c.of(bytes);
    if (whole) {
      actual[block.number()] = crc;
    }
    if (expected != null && expected[block.number()] != crc) {
      throw new DamagedCheckpointException(
          "bytes changed: expectedCrc32c=%x actualCrc32c=%x offset=%d"
              .formatted(expected[block.number()], crc, block.offset()));
    }
    if (digests != null) {
      digests.take(block, bytes);
    }
    if (block.tensor() != null) {
      var tensor = block.tensor();
      for (var target : targetsOf(block)) {
        BoxCopy.copyBlock(
            bytes,
            block.offsetInTensor(),
            tensor.box(),
            target.sink(),
            target.box(),
            tensor.dtype().sizeBytes());
      }
    }
  }

  private synchronized StoredFile open() throws IOException {
    if (file == null) {
      file = storage.open(step, shard.file());
      Verifier.sizeFinding(shard, file.sizeBytes()).ifPresent(this::fail);
    }
    return file;
  }

  /** A rank may need a little of each of thousands of files, too many to keep open. */
  private synchronized void rangeDone() throws IOException {
    if (--rangesLeft == 0) {
      close();
    }
  }

  private void fail(IOException e) {
    fail(Verifier.finding(shard, e));
  }

  private synchronized void fail(Finding found) {
    if (finding == null) {
      finding = found;
    }
  }

  /** Returns the digests after a read of {@link Scope#DIGESTED} without a finding. */
  String digests() {
    return digests.encode();
  }

  /** Returns what is wrong with the file, once all its transfers have run. */
  Optional<Finding> finding() {
    if (finding == null && whole) {
      long crc = ShardBlocks.fileChecksum(needed, actual);
      if (crc != shard.crc32c()) {
        fail(
            new DamagedCheckpointException(
                "bytes changed: expectedCrc32c=%x actualCrc32c=%x".formatted(shard.crc32c(), crc)));
      }
    }
    return Optional.ofNullable(finding);
  }

  @Override
  public synchronized void close() throws IOException {
    if (file != null) {
      file.close();
      file = null;
    }
  }
}
