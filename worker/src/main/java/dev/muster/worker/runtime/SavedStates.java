package dev.muster.worker.runtime;

import dev.muster.protocol.local.RestoreProblem;
import dev.muster.protocol.local.ToWorker;
import dev.muster.state.restore.CheckpointSource;
import dev.muster.state.restore.SnapshotSource;
import dev.muster.state.restore.StateSource;
import dev.muster.state.restore.StorageRetries;
import dev.muster.state.restore.UnusableStateException;
import dev.muster.state.snapshot.SnapshotCensus;
import dev.muster.state.snapshot.SnapshotPlaces;
import dev.muster.state.storage.Storages;
import dev.muster.worker.NamedTensor;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.TreeSet;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * States that no worker holds any more: in the memory of this worker's host, and on storage. Step
 * thread only.
 *
 * @param snapshots folders in shared memory and on disk; empty: none
 * @param checkpoints folder or URI of the storage; empty: none
 */
public record SavedStates(List<String> snapshots, String checkpoints) {
  private static final Logger LOG = LoggerFactory.getLogger(SavedStates.class);
  private static final StorageRetries RETRIES = new StorageRetries();

  static SavedStates none() {
    return new SavedStates(List.of(), "");
  }

  static SavedStates of(ToWorker.Welcome welcome) {
    return new SavedStates(welcome.snapshots(), welcome.checkpoints());
  }

  /**
   * Fills {@code targets} with their boxes of the state that the order names.
   *
   * @throws UnreadableStateException the targets may hold anything now
   */
  void load(ToWorker.Form form, List<NamedTensor> targets) throws UnreadableStateException {
    try {
      if (form.restoreFrom().equals(ToWorker.Form.STORAGE)) {
        RETRIES.read(() -> read(form, targets), () -> Storages.open(checkpoints));
      } else {
        read(form, targets);
      }
    } catch (IOException e) {
      String text = String.valueOf(e.getMessage());
      boolean isTagged = RestoreProblem.MISMATCH.isIn(text);
      throw new UnreadableStateException(isTagged ? text : problem(form, e).tagged(text), e);
    }
  }

  private Void read(ToWorker.Form form, List<NamedTensor> targets) throws IOException {
    long startNs = System.nanoTime();
    try (var source = open(form.restoreFrom(), form.restoreGeneration(), form.startStep())) {
      if (form.sourceRank() >= 0) {
        requireAllWanted(source, targets);
      }
      var loaded = dev.muster.state.restore.Restore.load(source, targets);
      LOG.info(
          "restored: step={} from={} bytes={} ms={} leftOut={}",
          loaded.step(),
          form.restoreFrom(),
          loaded.bytes(),
          (System.nanoTime() - startNs) / 1_000_000,
          loaded.damaged());
      return null;
    }
  }

  /** Applies only to a replicated state: a rank of a sharded one wants just some of the tensors. */
  private static void requireAllWanted(StateSource source, List<NamedTensor> targets)
      throws IOException {
    var unwanted = new TreeSet<String>();
    source.pieces().forEach(piece -> unwanted.add(piece.name()));
    targets.forEach(target -> unwanted.remove(target.name()));
    if (!unwanted.isEmpty()) {
      String text =
          "the trainer lacks saved tensors: count=%d first=%s"
              .formatted(unwanted.size(), unwanted.first());
      throw new IOException(RestoreProblem.MISMATCH.tagged(text));
    }
  }

  /** A host's memory may lack a tensor of a sharded state because another host has it. */
  private static RestoreProblem problem(ToWorker.Form form, IOException error) {
    boolean complete = form.sourceRank() >= 0 || form.restoreFrom().equals(ToWorker.Form.STORAGE);
    boolean mismatch =
        error instanceof UnusableStateException unusable
            && switch (unusable.reason()) {
              case OTHER_TENSOR -> true;
              case UNKNOWN_TENSOR -> complete;
              case UNREADABLE -> false;
            };
    return mismatch ? RestoreProblem.MISMATCH : RestoreProblem.UNREADABLE;
  }

  /**
   * @param from {@link ToWorker.Form#MEMORY} or {@link ToWorker.Form#STORAGE}
   * @param generation of the group that saved it
   * @throws IOException it is not there, or damaged
   */
  public StateSource open(String from, long generation, long step) throws IOException {
    return switch (from) {
      case ToWorker.Form.MEMORY -> memory(generation, step);
      case ToWorker.Form.STORAGE ->
          CheckpointSource.open(Storages.open(checkpoints), step, generation);
      default -> throw new IOException("no such place to restore from: " + from);
    };
  }

  private StateSource memory(long generation, long step) throws IOException {
    if (snapshots.isEmpty()) {
      throw new IOException("no snapshots are made here: generation=" + generation);
    }
    var places =
        new SnapshotPlaces(Path.of(snapshots.getFirst()), Path.of(snapshots.getLast()), LOG::info);
    var names =
        SnapshotCensus.of(places).complete().stream()
            .filter(found -> found.point().step() == step)
            .filter(found -> found.point().generation() == generation)
            .map(SnapshotCensus.Found::name)
            .toList();
    return SnapshotSource.open(places, names, generation, step);
  }
}
