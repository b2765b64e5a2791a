package dev.muster.state.storage;

import dev.muster.state.transfer.Transfer;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.file.NoSuchFileException;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import java.util.stream.IntStream;

/** The parts that the ranks of one group have left under a step, as a manifest. */
final class Parts {
  private static final long BYTES_MAX = 1 << 30;
  private static final long MANIFEST_BYTES_MAX = 2_000_000_000; // an array holds little more

  private final CheckpointStorage storage;
  private final String run;
  private final long step;
  private final long generation;
  private final int worldSize;
  private final SharedValues shared = new SharedValues();

  Parts(CheckpointStorage storage, String run, long step, long generation, int worldSize) {
    this.storage = storage;
    this.run = run;
    this.step = step;
    this.generation = generation;
    this.worldSize = worldSize;
  }

  /**
   * @throws DamagedCheckpointException one is missing, is none, or its shard is not there as it
   *     says
   */
  Manifest manifest(String job, long createdMs) throws IOException {
    requireAll();
    requireRoom();
    var parts = new Read[worldSize];
    var transfers =
        IntStream.range(0, worldSize).<Transfer>mapToObj(rank -> () -> parts[rank] = read(rank));
    storage.transfers().run(transfers.toList(), 0, () -> {});
    var shards = new ArrayList<Manifest.Shard>();
    for (int rank = 0; rank < worldSize; rank++) {
      require(parts[rank].file(), rank, parts[rank].part());
      shards.add(parts[rank].part().shard());
    }
    var manifest =
        new Manifest(Manifest.FORMAT, job, run, step, worldSize, generation, createdMs, shards);
    requireShards(manifest);
    return manifest;
  }

  /** Names of the files that are not there yet. */
  List<String> missing() throws IOException {
    var found = found();
    return IntStream.range(0, worldSize)
        .mapToObj(rank -> CheckpointStorage.partFile(rank, generation))
        .filter(file -> !found.contains(file))
        .toList();
  }

  private List<String> found() throws IOException {
    return storage.files(step).stream().map(CheckpointStorage.Stored::file).toList();
  }

  private void requireAll() throws IOException {
    var missing = missing();
    if (!missing.isEmpty()) {
      throw new DamagedCheckpointException(
          "cannot commit checkpoint: step="
              + step
              + " generation="
              + generation
              + " worldSize="
              + worldSize
              + " missing="
              + missing
              + " found="
              + found().stream().filter(StorageNames::part).toList()
              + "; every rank of one group must have written its shard, the former checkpoint"
              + " stays; ranks of several hosts need a place that all of them see (--checkpoints)");
    }
  }

  /** The manifest is about as long as its parts together. */
  private void requireRoom() throws IOException {
    var generations = OptionalLong.of(generation);
    long bytes =
        storage.files(step).stream()
            .filter(each -> StorageNames.part(each.file()))
            .filter(each -> StorageNames.generationOf(each.file()).equals(generations))
            .mapToLong(CheckpointStorage.Stored::sizeBytes)
            .sum();
    if (bytes > MANIFEST_BYTES_MAX) {
      throw new IOException(
          ("cannot commit checkpoint: its manifest would be too long: step=%d worldSize=%d bytes=%d"
                  + " bytesMax=%d; the former checkpoint stays; shard the model among fewer ranks"
                  + " and replicate it, as HSDP does")
              .formatted(step, worldSize, bytes, MANIFEST_BYTES_MAX));
    }
  }

  private record Read(String file, Part part) {}

  private Read read(int rank) throws IOException {
    try (var file = storage.open(step, CheckpointStorage.partFile(rank, generation))) {
      var json = new byte[Math.toIntExact(Math.min(file.sizeBytes(), BYTES_MAX))];
      file.read(0, MemorySegment.ofArray(json));
      return new Read(file.name(), ManifestJson.decodePart(file.name(), json, shared));
    } catch (NoSuchFileException gone) {
      throw new DamagedCheckpointException(
          "a part of the shard has disappeared: " + gone.getMessage(), gone);
    }
  }

  private void require(String name, int rank, Part part) throws DamagedCheckpointException {
    var expected = new Part(Manifest.FORMAT, run, step, worldSize, generation, part.shard());
    if (!part.equals(expected) || part.shard().rank() != rank) {
      throw new DamagedCheckpointException(
          "part of another shard: file="
              + name
              + " expected=[run="
              + run
              + " step="
              + step
              + " generation="
              + generation
              + " worldSize="
              + worldSize
              + " rank="
              + rank
              + "] actual=[run="
              + part.run()
              + " step="
              + part.step()
              + " generation="
              + part.generation()
              + " worldSize="
              + part.worldSize()
              + " rank="
              + part.shard().rank()
              + "]");
    }
  }

  private void requireShards(Manifest manifest) throws IOException {
    var verification = Verifier.verify(storage, manifest);
    if (!verification.valid()) {
      throw new DamagedCheckpointException(
          "cannot commit checkpoint: step=" + step + " reason=" + verification.reason());
    }
  }
}
