package dev.muster.worker.host;

import dev.muster.protocol.WorkerId;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.local.LocalMessage;
import dev.muster.protocol.local.RestoreProblem;
import dev.muster.protocol.local.ToWorker;
import dev.muster.state.restore.Restore;
import dev.muster.state.restore.StateSource;
import dev.muster.state.restore.StorageRetries;
import dev.muster.state.restore.Wanted;
import dev.muster.state.storage.MappedState;
import dev.muster.state.storage.SavedFiles;
import dev.muster.worker.runtime.SavedStates;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.LongFunction;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Reads saved states for workers that cannot read them, such as those in Python. Any thread. */
final class Recalls {
  private static final Logger LOG = LoggerFactory.getLogger(Recalls.class);

  private final Pages pages;
  private final Checkpoints checkpoints;
  private final LongFunction<Path> folderFor;
  private final SharedSources sources = new SharedSources();
  private final StorageRetries retries = new StorageRetries();
  private final Map<Ring, Long> generations = new ConcurrentHashMap<>();
  private volatile long newestGeneration; // of the newest request

  /**
   * Reads nothing yet.
   *
   * @param folderFor returns a folder that has room for the given number of bytes
   */
  Recalls(Pages pages, Checkpoints checkpoints, LongFunction<Path> folderFor) {
    this.pages = pages;
    this.checkpoints = checkpoints;
    this.folderFor = folderFor;
  }

  /**
   * Ends the reads for earlier groups. This group must wait neither for minutes of reading, nor for
   * a frozen rank.
   */
  void supersede(long generation) {
    newestGeneration = generation;
    generations.forEach((ring, ringGeneration) -> {
      if (ringGeneration < generation) {
        ring.cancel();
      }
    });
  }

  /** Returns when the worker has the state. */
  void read(WorkerId worker, FromWorker.Recall m) throws IOException {
    if (ToWorker.Form.STORAGE.equals(m.restoreFrom())) {
      retries.read(() -> readOnce(worker, m), checkpoints::opened);
    } else {
      readOnce(worker, m);
    }
  }

  private Void readOnce(WorkerId worker, FromWorker.Recall m) throws IOException {
    requireWanted(m);
    sources.read(sourceKey(m), () -> open(m), source -> load(worker, m, source));
    return null;
  }

  /** A source in memory has only the snapshots that were complete when it was opened. */
  private List<?> sourceKey(FromWorker.Recall m) {
    var snapshots = ToWorker.Form.MEMORY.equals(m.restoreFrom()) ? checkpoints.census() : List.of();
    return List.of(m.restoreFrom(), m.restoreGeneration(), m.startStep(), snapshots);
  }

  /** The agent's own client of a bucket has its connections open, and limits their number. */
  private StateSource open(FromWorker.Recall m) throws IOException {
    return ToWorker.Form.STORAGE.equals(m.restoreFrom())
        ? checkpoints.signed(m.startStep(), m.restoreGeneration())
        : new SavedStates(checkpoints.snapshots(), checkpoints.storage())
            .open(m.restoreFrom(), m.restoreGeneration(), m.startStep());
  }

  private void load(WorkerId worker, FromWorker.Recall m, StateSource source) throws IOException {
    if (source.pieces().isEmpty()) {
      throw new IOException(
          "not in the memory of this host: generation=%d step=%d absent=%s"
              .formatted(m.restoreGeneration(), m.startStep(), source.absent()));
    }
    long beganNs = System.nanoTime();
    var socket = Path.of(m.ring());
    var ring = new Ring(socket, wanted(worker, m, source));
    try (ring) {
      generations.put(ring, m.generation());
      requireWanted(m);
      var folder =
          checkpoints.snapshots().isEmpty()
              ? socket.getParent()
              : folderFor.apply(ring.fileBytes());
      var targets = ring.offer(folder.resolve(socket.getFileName() + ".slots"));
      var loaded = Restore.load(source, targets, () -> requireWanted(m));
      ring.drain();
      long ms = (System.nanoTime() - beganNs) / 1_000_000;
      LOG.info(
          "recalled: worker={} step={} bytes={} ms={}", worker, loaded.step(), loaded.bytes(), ms);
    } finally {
      generations.remove(ring);
    }
  }

  private void requireWanted(FromWorker.Recall m) {
    if (m.generation() < newestGeneration) {
      throw new CancellationException("the group has ended: generation=" + m.generation());
    }
  }

  private List<Wanted> wanted(WorkerId worker, FromWorker.Recall m, StateSource source)
      throws IOException {
    boolean files = source.pieces().stream().anyMatch(piece -> SavedFiles.isNote(piece.name()));
    if (files != (m.prefixes() != null)) {
      throw new IOException(
          RestoreProblem.MISMATCH.tagged(
              files ? "it consists of the files of a framework's own save" : "it has no files"));
    }
    if (files) {
      return all(source).stream()
          .filter(tensor -> m.prefixes().stream().anyMatch(tensor.name()::startsWith))
          .toList();
    }
    return m.whole() == null ? all(source) : parts(worker, m.whole(), source);
  }

  /** Returns a request for the whole of each tensor in the source. */
  private static List<Wanted> all(StateSource source) {
    var wanted = new LinkedHashMap<String, Wanted>();
    for (var piece : source.pieces()) {
      wanted.computeIfAbsent(piece.name(), name -> Wanted.whole(name, piece.type(), piece.shape()));
    }
    return List.copyOf(wanted.values());
  }

  /**
   * Returns the parts that the worker's file asks for, and each tensor of {@code whole} that the
   * source has.
   */
  private List<Wanted> parts(WorkerId worker, List<String> whole, StateSource source)
      throws IOException {
    var others = all(source).stream().filter(tensor -> whole.contains(tensor.name()));
    try (var arena = Arena.ofConfined()) {
      var parts =
          MappedState.read(LocalMessage.stateFile(pages.file(worker)), arena).stream()
              .filter(tensor -> !whole.contains(tensor.name()))
              .map(Wanted::like);
      return Stream.concat(parts, others).toList();
    }
  }
}
