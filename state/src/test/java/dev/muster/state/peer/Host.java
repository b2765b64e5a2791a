package dev.muster.state.peer;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.state.bulk.BulkTransport;
import dev.muster.state.restore.Restore;
import dev.muster.state.restore.SnapshotSource;
import dev.muster.state.snapshot.Outcome;
import dev.muster.state.snapshot.SnapshotCensus;
import dev.muster.state.snapshot.SnapshotPlaces;
import dev.muster.state.snapshot.SnapshotPoint;
import dev.muster.state.snapshot.SnapshotWriter;
import dev.muster.worker.NamedTensor;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.util.List;

/** A node as far as it keeps snapshots. */
final class Host implements AutoCloseable {
  static final String RUN = "run-1";

  final SnapshotPlaces places;
  final PeerStore store;
  private final Path shared;

  Host(Path folder, String node, BulkTransport transport) throws IOException {
    this(folder, node, transport, RUN);
  }

  Host(Path folder, String node, BulkTransport transport, String run) throws IOException {
    this(
        folder,
        node,
        places -> PeerStore.open(transport, BulkTransport.LOOPBACK, run, node, places));
  }

  interface Opener {
    PeerStore open(SnapshotPlaces places) throws IOException;
  }

  Host(Path folder, String node, Opener opener) throws IOException {
    shared = folder.resolve(node + "-shm");
    places = new SnapshotPlaces(shared, folder.resolve(node + "-disk"), note -> {});
    store = opener.open(places);
  }

  InetSocketAddress address() {
    return store.address();
  }

  void save(String name, SnapshotPoint point, List<NamedTensor> tensors) {
    try (var writer = new SnapshotWriter(places, name)) {
      assertThat(writer.save(point, tensors)).isInstanceOf(Outcome.Saved.class);
    }
  }

  List<SnapshotCensus.Found> complete() {
    var census = SnapshotCensus.of(places);
    assertThat(census.damaged()).isEmpty();
    return census.complete();
  }

  List<SnapshotPoint> points(String name) {
    return complete().stream()
        .filter(found -> found.name().equals(name))
        .map(SnapshotCensus.Found::point)
        .toList();
  }

  /** As a worker does that restores from its host's memory. */
  void restore(String name, SnapshotPoint point, List<NamedTensor> tensors) throws IOException {
    try (var source =
        SnapshotSource.open(places, List.of(name), point.generation(), point.step())) {
      assertThat(source.absent()).isEmpty();
      var loaded = Restore.load(source, tensors);
      assertThat(loaded.damaged()).isEmpty();
      assertThat(loaded.files()).containsExactly(file(name).toString());
    }
  }

  Path file(String name) {
    return shared.resolve(name + ".snap");
  }

  /** One byte, counted from the end of the file. */
  void invert(String name, long fromEnd) throws IOException {
    try (var file = new RandomAccessFile(file(name).toFile(), "rw")) {
      long at = file.length() - fromEnd;
      file.seek(at);
      int value = file.read();
      file.seek(at);
      file.write(~value);
    }
  }

  @Override
  public void close() {
    store.close();
  }
}
