package dev.muster.state.restore;

import dev.muster.state.snapshot.SnapshotPlaces;
import dev.muster.state.snapshot.SnapshotPoint;
import dev.muster.state.snapshot.SnapshotWriter;
import dev.muster.state.storage.CheckpointWriter;
import dev.muster.state.storage.Manifest;
import dev.muster.state.storage.PosixStorage;
import dev.muster.worker.NamedTensor;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;

/** Saves the ranks' state, and opens it as a new group would. */
record Sources(Path folder) {
  /**
   * Returns a source with the ranks' state at step 9, generation 2.
   *
   * @param what names the source among the sources of a test
   */
  StateSource of(List<List<NamedTensor>> ranks, boolean inMemory, String what) throws IOException {
    return inMemory ? memory(ranks, what) : stored(ranks, what);
  }

  private StateSource memory(List<List<NamedTensor>> ranks, String what) throws IOException {
    var places = new SnapshotPlaces(folder.resolve("shm" + what), folder.resolve(what), n -> {});
    for (int rank = 0; rank < ranks.size(); rank++) {
      try (var writer = new SnapshotWriter(places, "rank-" + rank)) {
        writer.save(new SnapshotPoint(9, 2, rank, ranks.size()), ranks.get(rank));
      }
    }
    var names = IntStream.range(0, ranks.size()).mapToObj(r -> "rank-" + r).toList();
    return SnapshotSource.open(places, names, 2, 9);
  }

  private StateSource stored(List<List<NamedTensor>> ranks, String what) throws IOException {
    var storage = new PosixStorage(folder.resolve("storage" + what));
    var writer = new CheckpointWriter(storage, "run-1");
    var shards = new ArrayList<Manifest.Shard>();
    for (int rank = 0; rank < ranks.size(); rank++) {
      shards.add(writer.writeShard(9, 2, rank, ranks.get(rank)));
    }
    writer.commit(new Manifest(Manifest.FORMAT, "job", "run-1", 9, ranks.size(), 2, 1, shards));
    return CheckpointSource.open(storage, 9);
  }
}
