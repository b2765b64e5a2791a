package dev.muster.state.restore;

import dev.muster.state.storage.Box;
import dev.muster.state.storage.CheckpointKey;
import dev.muster.state.storage.CheckpointStorage;
import dev.muster.state.storage.DamagedCheckpointException;
import dev.muster.state.storage.ElementType;
import dev.muster.state.storage.Manifest;
import dev.muster.state.storage.VerifiedReader;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.util.HashMap;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;

/** A committed checkpoint. Only the blocks that hold a part of what is restored are read. */
public final class CheckpointSource implements StateSource {
  private final VerifiedReader checkpoint;
  private final List<Piece> pieces;

  private CheckpointSource(VerifiedReader checkpoint) {
    this.checkpoint = checkpoint;
    this.pieces =
        checkpoint.manifest().shards().stream()
            .flatMap(shard -> shard.tensors().stream().<Piece>map(t -> new Stored(shard.file(), t)))
            .toList();
  }

  /**
   * Whoever made it.
   *
   * @throws UnusableStateException there is no checkpoint of this step, or its manifest is damaged
   */
  public static CheckpointSource open(CheckpointStorage storage, long step) throws IOException {
    try {
      return new CheckpointSource(VerifiedReader.open(storage, step));
    } catch (NoSuchFileException | DamagedCheckpointException e) {
      throw unusable(step, e.getMessage());
    }
  }

  /**
   * The one that the group of this generation made.
   *
   * @throws UnusableStateException likewise, or another group made it: what followed from the step
   *     there may differ
   */
  public static CheckpointSource open(CheckpointStorage storage, long step, long generation)
      throws IOException {
    var source = open(storage, step);
    if (source.generation() != generation) {
      source.close();
      throw unusable(
          step,
          "checkpoint of another history: expectedGeneration=%d actualGeneration=%d job=%s"
              .formatted(generation, source.generation(), source.checkpoint.manifest().job()));
    }
    return source;
  }

  /**
   * Returns this source, whose bytes are then those that the run has written.
   *
   * @param adoption the command with which a user accepts other checkpoints
   * @throws UnusableStateException the key has not signed the checkpoint
   */
  public CheckpointSource signedBy(CheckpointKey key, String adoption) throws IOException {
    var objection = key.objection(checkpoint.manifest());
    if (objection.isPresent()) {
      throw unusable(
          step(),
          "the checkpoint could run code, and was not loaded because %s. If you trust it, run %s"
              .formatted(objection.get(), adoption));
    }
    return this;
  }

  private static UnusableStateException unusable(long step, String reason) {
    return new UnusableStateException(
        "cannot restore: step=" + step + " reason=[" + reason + "]; take another step");
  }

  private record Stored(String file, Manifest.Tensor tensor) implements Piece {
    @Override
    public String name() {
      return tensor.name();
    }

    @Override
    public ElementType type() {
      return tensor.dtype();
    }

    @Override
    public List<Long> shape() {
      return tensor.shape();
    }

    @Override
    public Box box() {
      return tensor.box();
    }
  }

  @Override
  public Map<Piece, String> copy(List<Copy> copies, Runnable meanwhile) throws IOException {
    var reasons = new HashMap<String, String>(); // by file
    checkpoint
        .read(copies.stream().map(CheckpointSource::target).toList(), meanwhile)
        .forEach(finding -> reasons.put(finding.file(), finding.toString()));
    var problems = new IdentityHashMap<Piece, String>();
    copies.stream()
        .map(Copy::piece)
        .filter(piece -> reasons.containsKey(piece.file()))
        .forEach(piece -> problems.put(piece, reasons.get(piece.file())));
    return problems;
  }

  private static VerifiedReader.Target target(Copy copy) {
    var stored = (Stored) copy.piece();
    return new VerifiedReader.Target(stored.file, stored.tensor, copy.box(), copy.target());
  }

  @Override
  public long step() {
    return checkpoint.manifest().step();
  }

  @Override
  public long generation() {
    return checkpoint.manifest().generation();
  }

  @Override
  public List<Piece> pieces() {
    return pieces;
  }

  /** A manifest says exactly what there must be. */
  @Override
  public List<String> absent() {
    return List.of();
  }

  /** No file is open between two calls. */
  @Override
  public void close() {}
}
