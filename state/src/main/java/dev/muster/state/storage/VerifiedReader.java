package dev.muster.state.storage;

import dev.muster.state.storage.ShardRead.Scope;
import dev.muster.state.storage.Verification.Finding;
import java.io.IOException;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/**
 * Fills memory from the files of a checkpoint: each needed byte is read once and verified on the
 * way, in many ranges at once. Any thread.
 */
public record VerifiedReader(CheckpointStorage storage, Manifest manifest) {
  /** Larger ranges leave connections idle at the end, and lose more when a connection breaks. */
  private static final long RANGE_BYTES_MAX = 32 << 20;

  /**
   * A box that gets its overlap with a stored tensor.
   *
   * @param file the shard file that holds the tensor
   * @param sink of exactly the box; elements outside the overlap stay unchanged
   */
  public record Target(String file, Manifest.Tensor tensor, Box box, Sink sink) {}

  /**
   * Opens a checkpoint by reading its manifest.
   *
   * @throws java.nio.file.NoSuchFileException there is no checkpoint of this step
   * @throws DamagedCheckpointException its manifest is damaged
   */
  public static VerifiedReader open(CheckpointStorage storage, long step) throws IOException {
    return new VerifiedReader(storage, CheckpointReader.manifest(storage, step));
  }

  /**
   * Fills the targets.
   *
   * @param meanwhile called often; ends the read if it throws
   * @return the files that are damaged or cannot be read, whose targets may now hold anything
   * @throws IOException the storage cannot be reached, and all targets may hold anything
   */
  public List<Finding> read(List<Target> targets, Runnable meanwhile) throws IOException {
    var byFile = targets.stream().collect(Collectors.groupingBy(Target::file));
    var reads =
        manifest.shards().stream()
            .filter(shard -> byFile.containsKey(shard.file()))
            .map(shard ->
                new ShardRead(storage, step(), shard, byFile.get(shard.file()), Scope.WANTED))
            .toList();
    return run(reads, targets, meanwhile);
  }

  /** Reads every byte of one shard, and returns what is wrong with it. */
  List<Finding> verify(Manifest.Shard shard) throws IOException {
    return run(
        List.of(new ShardRead(storage, step(), shard, List.of(), Scope.ALL)), List.of(), () -> {});
  }

  /**
   * Reads the blocks that a signature covers, and returns the findings about them.
   *
   * @param digests gets the {@link BlockDigests} of each shard in turn, if nothing is wrong
   */
  List<Finding> digest(Consumer<String> digests) throws IOException {
    var reads =
        manifest.shards().stream()
            .map(shard -> new ShardRead(storage, step(), shard, List.of(), Scope.DIGESTED))
            .toList();
    var findings = run(reads, List.of(), () -> {});
    if (findings.isEmpty()) {
      reads.forEach(read -> digests.accept(read.digests()));
    }
    return findings;
  }

  private long step() {
    return manifest.step();
  }

  private List<Finding> run(List<ShardRead> reads, List<Target> targets, Runnable meanwhile)
      throws IOException {
    var pool =
        TransferPools.unlessConfined(storage.transfers(), targets.stream().map(Target::sink));
    long bytes = reads.stream().mapToLong(ShardRead::neededBytes).sum();
    long rangeBytes =
        Math.min(
            RANGE_BYTES_MAX,
            Math.max(bytes / pool.parallelism(), pool.requestBytes()) + ShardBlocks.BYTES);
    try {
      var transfers = reads.stream().flatMap(read -> read.transfers(rangeBytes).stream());
      pool.run(transfers.toList(), bytes, meanwhile);
    } finally {
      for (var read : reads) {
        read.close();
      }
    }
    return reads.stream().flatMap(read -> read.finding().stream()).toList();
  }
}
