package dev.muster.state.storage;

import dev.muster.state.transfer.Transfer;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.util.ArrayList;
import java.util.List;

/**
 * Copies a checkpoint into the storage of another run, which signs it. The source is only read. An
 * interrupted copy is no checkpoint, and may be repeated. One use, one thread.
 *
 * @param original the manifest of the checkpoint in {@code source}
 */
public record CheckpointCopy(
    CheckpointStorage source, Manifest original, CheckpointStorage target) {
  /**
   * Copies the shards, and returns the manifest that {@link #commit} takes.
   *
   * @param run the run that gets the checkpoint, and owns the key
   * @throws DamagedCheckpointException the copied bytes are not those that the original describes
   */
  public Manifest copyShards(String run, CheckpointKey key) throws IOException {
    long step = original.step();
    long generation = original.generation();
    var shards = new ArrayList<Manifest.Shard>();
    for (var shard : original.shards()) {
      var file = SetAside.freeShardFile(shard.rank(), generation, target.files(step));
      copy(shard, file);
      shards.add(shard.in(file));
    }
    var digests = verifiedDigests(original.with(shards));
    for (int at = 0; at < shards.size(); at++) {
      shards.set(at, key.sign(run, step, generation, shards.get(at), digests.get(at)));
    }
    return new Manifest(
        Manifest.FORMAT,
        original.job(),
        run,
        step,
        original.worldSize(),
        generation,
        System.currentTimeMillis(),
        shards);
  }

  /** The copy is read back, because the source may have changed since its signature was checked. */
  private List<String> verifiedDigests(Manifest copied) throws IOException {
    var reader = new VerifiedReader(target, copied);
    var findings = new ArrayList<Verification.Finding>();
    for (var shard : copied.shards()) {
      findings.addAll(reader.verify(shard));
    }
    var digests = new ArrayList<String>();
    if (copied.shards().stream().anyMatch(shard -> shard.signature().isEmpty())) {
      findings.addAll(reader.digest(digests::add));
    } else {
      copied.shards().forEach(shard -> digests.add(shard.blockSha256()));
    }
    if (!findings.isEmpty()) {
      throw new DamagedCheckpointException("the checkpoint is damaged: " + findings.getFirst());
    }
    return digests;
  }

  /** Makes the copied shards a checkpoint. */
  public void commit(Manifest copied) throws IOException {
    new CheckpointWriter(target, copied.run()).commit(copied);
  }

  private void copy(Manifest.Shard shard, String file) throws IOException {
    long size = shard.sizeBytes();
    try (var in = source.open(original.step(), shard.file());
        var out = target.put(original.step(), file)) {
      var ranges = out.divide(size);
      var transfers = new ArrayList<Transfer>();
      for (long at = 0; at < size; at += ranges.bytes()) {
        transfers.add(range(in, out, at, Math.min(ranges.bytes(), size - at)));
      }
      ranges.pool().run(transfers, size, () -> {});
      out.finish();
    }
  }

  private static Transfer range(StoredFile in, PendingFile out, long offset, long bytes) {
    return () -> {
      try (var arena = Arena.ofShared()) {
        var memory = arena.allocate(bytes, 4096);
        in.read(offset, memory);
        out.writeRange(offset, List.of(memory));
      }
    };
  }
}
