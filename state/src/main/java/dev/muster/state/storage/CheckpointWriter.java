package dev.muster.state.storage;

import dev.muster.worker.NamedTensor;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.file.NoSuchFileException;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.locks.LockSupport;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Writes checkpoints: each rank its shard and then its part, one process the manifest out of all
 * parts. Blocks for as long as the storage takes; any thread, also interrupted ones, which ends the
 * write with an error.
 */
public final class CheckpointWriter {
  private static final int LOOKS = 20;
  private static final long BETWEEN_LOOKS_NS = 50_000_000;

  private static final Logger LOG = LoggerFactory.getLogger(CheckpointWriter.class);

  /** The owner of memory that is only lent to a write. Any thread. */
  public interface Lender {
    /** For memory that does not change during the write. */
    Lender NONE = new Lender() {};

    /**
     * Returns the CRC32C of a block of a tensor, and throws if the block is damaged. Called once
     * for each block.
     */
    default int checksum(String tensor, long offset, MemorySegment block) {
      return Crc32c.of(block);
    }

    /** Called while the write advances and at its end; throws if the memory may have changed. */
    default void renew() {}
  }

  private final CheckpointStorage storage;
  private final String run;
  private final CheckpointKey key; // null: shards are not signed

  /**
   * @param run whose checkpoints they are
   */
  public CheckpointWriter(CheckpointStorage storage, String run) {
    this(storage, run, null);
  }

  /**
   * Makes a writer that signs its shards.
   *
   * @param key null where all workers are threads of this JVM, and none unpickles
   */
  public CheckpointWriter(CheckpointStorage storage, String run, CheckpointKey key) {
    this.storage = storage;
    this.run = run;
    this.key = key;
  }

  /**
   * Writes one rank's shard; not yet part of a checkpoint.
   *
   * @param step the last one in the tensors
   * @param tensors a snapshot: their memory does not change until this returns
   * @return the shard's entry of the manifest
   * @throws IOException definite for the checkpoint, which cannot be committed without this shard;
   *     earlier ones stay
   */
  public Manifest.Shard writeShard(long step, long generation, int rank, List<NamedTensor> tensors)
      throws IOException {
    return writeShard(step, generation, rank, tensors, Lender.NONE);
  }

  /** The same, from memory that is lent. */
  public Manifest.Shard writeShard(
      long step, long generation, int rank, List<NamedTensor> tensors, Lender lender)
      throws IOException {
    var file = SetAside.freeShardFile(rank, generation, storage.files(step));
    var byName = byName(tensors);
    var metadata = Map.of("step", "" + step, "generation", "" + generation, "rank", "" + rank);
    var header =
        SafetensorsHeader.layOut(
            tensors.stream().map(t -> entry(t, 0).inFile()).toList(), metadata);
    var entries =
        header.tensors().stream()
            .map(p -> entry(byName.get(p.spec().name()), header.dataStart() + p.offset()))
            .toList();
    var blocks = ShardBlocks.of(entries, header.sizeBytes());
    var json = SafetensorsJson.encode(header.tensors(), header.metadata());
    try (var out = storage.put(step, file)) {
      var digests = new BlockDigests(blocks.size());
      int[] checksums = new ShardWrite(json, byName, blocks, digests, lender).writeTo(out);
      var shard =
          new Manifest.Shard(
              rank,
              file,
              header.sizeBytes(),
              ShardBlocks.fileChecksum(blocks, checksums),
              entries,
              ShardBlocks.encode(checksums),
              "",
              "");
      return key == null ? shard : key.sign(run, step, generation, shard, digests.encode());
    }
  }

  /**
   * Says that a rank has written its shard, which must be finished.
   *
   * @param worldSize how many shards there will be
   * @throws IOException indefinite: it may have been said
   */
  public void writePart(long step, long generation, int worldSize, Manifest.Shard shard)
      throws IOException {
    var part = new Part(Manifest.FORMAT, run, step, worldSize, generation, shard);
    try (var out = storage.put(step, part.file())) {
      for (var bytes = ByteBuffer.wrap(ManifestJson.encode(part)); bytes.hasRemaining(); ) {
        out.write(bytes);
      }
      out.finish();
    }
  }

  private static Map<String, NamedTensor> byName(List<NamedTensor> tensors) {
    var byName = new LinkedHashMap<String, NamedTensor>();
    for (var tensor : tensors) {
      var box = Box.of(tensor.box());
      BoxCopy.requireSize(tensor.name(), tensor.memory(), box, tensor.dtype().sizeBytes());
      byName.put(tensor.name(), tensor);
    }
    return byName;
  }

  private static Manifest.Tensor entry(NamedTensor tensor, long offset) {
    return new Manifest.Tensor(
        tensor.name(),
        tensor.stored(),
        Arrays.stream(tensor.globalShape()).boxed().toList(),
        Box.of(tensor.box()),
        offset);
  }

  /**
   * Makes the shards a checkpoint for which every rank of one group has left its part; may be
   * called again when nobody knows how it ended.
   *
   * @param job its name, for people
   * @return the manifest that is stored now
   * @throws DamagedCheckpointException a part is missing or of another group or run, a shard is not
   *     as its part says, or they do not make up whole tensors; nothing was written
   * @throws IOException indefinite: the checkpoint may be there, and is whole then
   */
  public Manifest commitParts(String job, long step, long generation, int worldSize)
      throws IOException {
    var committed = committed(step);
    if (committed.filter(m -> m.generation() == generation).isPresent()) {
      return committed.get();
    }
    var parts = new Parts(storage, run, step, generation, worldSize);
    var manifest = parts.manifest(job, System.currentTimeMillis());
    commit(manifest);
    return manifest;
  }

  /** Whether every rank of that group has left its part, as {@link #commitParts} requires. */
  public boolean partsComplete(long step, long generation, int worldSize) throws IOException {
    return new Parts(storage, run, step, generation, worldSize).missing().isEmpty();
  }

  /**
   * Whether somebody else has made it a checkpoint, at the same time as this process tried to:
   * whoever comes first takes the parts away a moment before the checkpoint is there.
   */
  public boolean committedMeanwhile(long step, long generation) throws IOException {
    for (int look = 0; look < LOOKS; look++) {
      if (isCommitted(step, generation)) {
        return true;
      }
      LockSupport.parkNanos(BETWEEN_LOOKS_NS);
    }
    return false;
  }

  /** Whether the step is a checkpoint of this generation. */
  public boolean isCommitted(long step, long generation) throws IOException {
    return committed(step).filter(m -> m.generation() == generation).isPresent();
  }

  private Optional<Manifest> committed(long step) throws IOException {
    try {
      return Optional.of(CheckpointReader.manifest(storage, step));
    } catch (NoSuchFileException | DamagedCheckpointException none) {
      return Optional.empty();
    }
  }

  /**
   * Makes the shards a checkpoint. Removes earlier steps that were never committed.
   *
   * @throws DamagedCheckpointException the shards do not make up whole tensors; nothing was written
   * @throws IOException another run has checkpoints here, nothing was written; otherwise
   *     indefinite: the checkpoint may be there, and is whole then
   */
  public void commit(Manifest manifest) throws IOException {
    new Catalog(storage).requireOf(manifest.run());
    var json = ManifestJson.encodeChecked(manifest);
    removeLeftovers(manifest.step());
    storage.commit(manifest.step(), manifest.files(), json);
  }

  /** What cannot be removed costs space, not the checkpoint. */
  private void removeLeftovers(long step) {
    try {
      var removed = storage.removeUncommitted(step);
      if (!removed.isEmpty()) {
        LOG.info("removed the files of incomplete checkpoints: steps={}", removed);
      }
    } catch (IOException e) {
      LOG.warn(
          "cannot remove the files of incomplete checkpoints: beforeStep={} reason={}",
          step,
          e.toString());
    }
  }
}
