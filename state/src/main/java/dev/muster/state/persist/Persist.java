package dev.muster.state.persist;

import static dev.muster.state.snapshot.SnapshotLayout.BLOCK_BYTES;

import dev.muster.state.snapshot.PinnedSnapshot;
import dev.muster.state.snapshot.SnapshotDamagedException;
import dev.muster.state.snapshot.SnapshotPoint;
import dev.muster.state.storage.CheckpointWriter;
import dev.muster.state.storage.Manifest;
import dev.muster.worker.NamedTensor;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/**
 * Writes one rank's share of a checkpoint from its snapshot, and then its part. Background: blocks
 * for as long as the storage takes, during which the snapshot stays pinned, so its writer skips
 * saves that would go there. One use, one thread.
 */
public final class Persist {
  private final PinnedSnapshot snapshot;
  private final int shard;
  private final List<Share> shares;

  private Persist(PinnedSnapshot snapshot, int shard) {
    this.snapshot = snapshot;
    this.shard = shard;
    this.shares = Share.of(snapshot.layout(), shard, snapshot.point().worldSize());
  }

  /**
   * Writes the share, verifies it on the way, and says so under the snapshot's step.
   *
   * @return the shard's entry of the manifest
   * @throws IOException the snapshot is damaged or was lost, or the storage failed; the checkpoint
   *     cannot be committed before this was called again with success
   */
  public static Manifest.Shard write(PinnedSnapshot snapshot, CheckpointWriter writer)
      throws IOException {
    return write(snapshot, snapshot.point().rank(), writer);
  }

  /**
   * The same for another rank, which is gone with its snapshot.
   *
   * @param shard the snapshot's own, or any if it is the whole state
   */
  public static Manifest.Shard write(PinnedSnapshot snapshot, int shard, CheckpointWriter writer)
      throws IOException {
    return write(snapshot, shard, writer, () -> {});
  }

  /**
   * The same, for a write that its caller may end early.
   *
   * @param meanwhile called while the write advances; throws an {@link IllegalStateException} to
   *     end the write
   */
  public static Manifest.Shard write(
      PinnedSnapshot snapshot, int shard, CheckpointWriter writer, Runnable meanwhile)
      throws IOException {
    try {
      return new Persist(snapshot, shard).write(writer, meanwhile);
    } catch (SnapshotDamagedException | IllegalStateException e) {
      throw new IOException(
          "cannot write a shard: step="
              + snapshot.step()
              + " generation="
              + snapshot.generation()
              + " rank="
              + snapshot.point().rank()
              + " reason=["
              + e.getMessage()
              + "]; earlier checkpoints stay",
          e);
    }
  }

  /** What {@link #write} will write, but for a table of contents. */
  public static long sizeBytes(PinnedSnapshot snapshot, int shard) {
    return new Persist(snapshot, shard).shares.stream().mapToLong(Share::bytes).sum();
  }

  private Manifest.Shard write(CheckpointWriter writer, Runnable meanwhile) throws IOException {
    SnapshotPoint at = snapshot.point();
    var tensors = shares.stream().map(this::tensor).toList();
    var written =
        writer.writeShard(at.step(), at.generation(), shard, tensors, new Pinned(meanwhile));
    writer.writePart(at.step(), at.generation(), at.worldSize(), written);
    return written;
  }

  private NamedTensor tensor(Share share) {
    var memory = snapshot.data(share.entry()).asSlice(share.offset(), share.bytes());
    var entry = share.entry();
    var box = share.box().bounds();
    return new NamedTensor(
        entry.name(), entry.dtype(), entry.globalShape(), box, memory, false, entry.stored());
  }

  private final class Pinned implements CheckpointWriter.Lender {
    private final Map<String, Share> byName =
        shares.stream().collect(Collectors.toMap(share -> share.entry().name(), share -> share));
    private final Runnable meanwhile;

    Pinned(Runnable meanwhile) {
      this.meanwhile = meanwhile;
    }

    /**
     * A block that is also one of the snapshot keeps its checksum. A share may instead begin within
     * a block of the snapshot, which its first bytes then verify.
     */
    @Override
    public int checksum(String tensor, long offset, MemorySegment memory) {
      var share = byName.get(tensor);
      long from = share.offset() + offset;
      long end = from + memory.byteSize();
      if (from % BLOCK_BYTES == 0 && end == Math.min(from + BLOCK_BYTES, share.entry().bytes())) {
        return snapshot.verifiedChecksum(share.entry(), (int) (from / BLOCK_BYTES));
      }
      long first = offset == 0 ? from / BLOCK_BYTES : Math.ceilDiv(from, BLOCK_BYTES);
      for (long block = first; block * BLOCK_BYTES < end; block++) {
        snapshot.verified(share.entry(), (int) block);
      }
      return CheckpointWriter.Lender.super.checksum(tensor, offset, memory);
    }

    @Override
    public void renew() {
      meanwhile.run();
      snapshot.renew();
    }
  }
}
