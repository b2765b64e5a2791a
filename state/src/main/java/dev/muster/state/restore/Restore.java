package dev.muster.state.restore;

import dev.muster.protocol.local.RestoreProblem;
import dev.muster.state.storage.Box;
import dev.muster.state.storage.Sink;
import dev.muster.worker.NamedTensor;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Set;

/**
 * Fills a trainer's tensors from a source of any layout and any world size. Each byte is read once,
 * and verified on the way. What is damaged is left out when another piece holds the same. The
 * targets hold a state only once {@link #load} has returned. One use, one thread.
 */
public final class Restore {
  /**
   * @param bytes of the tensors
   * @param files they came from
   * @param damaged what was left out, a sentence each
   */
  public record Loaded(long step, long bytes, List<String> files, List<String> damaged) {
    public Loaded {
      files = List.copyOf(files);
      damaged = List.copyOf(damaged);
    }
  }

  private final StateSource source;
  private final Runnable meanwhile;
  private final Set<Piece> unusable = Collections.newSetFromMap(new IdentityHashMap<>());
  private final List<String> damaged = new ArrayList<>();

  private Restore(StateSource source, Runnable meanwhile) {
    this.source = source;
    this.meanwhile = meanwhile;
  }

  /**
   * Fills {@code targets}: all of their memory, nothing else.
   *
   * @throws UnusableStateException names tensor, box and file; the targets are untouched, unless
   *     damage was found on the way
   * @throws IOException the source went away in the midst; the targets hold no state
   * @throws IllegalArgumentException a target's memory is not that of its box, or cannot be written
   */
  public static Loaded load(StateSource source, List<NamedTensor> targets) throws IOException {
    targets.forEach(Restore::check);
    var sinks = targets.stream().map(t -> new Target(Wanted.like(t), Sink.of(t.memory())));
    return load(source, sinks.toList(), () -> {});
  }

  /**
   * The same for sinks of any kind, and for a restore that may become unnecessary.
   *
   * @param meanwhile called often; ends the restore if it throws
   */
  public static Loaded load(StateSource source, List<Target> targets, Runnable meanwhile)
      throws IOException {
    var restore = new Restore(source, meanwhile);
    var files = restore.fill(targets).stream().map(Piece::file).distinct().toList();
    return new Loaded(source.step(), bytes(targets), files, restore.damaged);
  }

  /** Returns the pieces that were taken. Ends: each round is the last or has fewer pieces. */
  private List<Piece> fill(List<Target> targets) throws IOException {
    var taken = new ArrayList<Piece>();
    for (var open = targets; !open.isEmpty(); ) {
      var copies = plan(open).copies();
      var problems = source.copy(copies, meanwhile);
      var spoiled = new HashSet<String>();
      for (var copy : copies) {
        var piece = copy.piece();
        taken.add(piece);
        if (problems.containsKey(piece) && unusable.add(piece)) {
          spoiled.add(piece.name());
          damaged.add(
              "tensor=" + piece.name() + " box=" + piece.box() + ": " + problems.get(piece));
        }
      }
      // Pieces may overlap, so a damaged one may have overwritten what a sound one had filled.
      taken.removeIf(piece -> spoiled.contains(piece.name()));
      open = open.stream().filter(target -> spoiled.contains(target.name())).toList();
    }
    return taken;
  }

  private static long bytes(List<Target> targets) {
    return targets.stream().mapToLong(t -> t.wanted().bytes()).sum();
  }

  private static void check(NamedTensor target) {
    var box = Box.of(target.box());
    long expected = Math.multiplyExact(box.elements(), target.dtype().sizeBytes());
    if (target.memory().byteSize() != expected || target.memory().isReadOnly()) {
      throw new IllegalArgumentException(
          "cannot restore into this memory: tensor="
              + target.name()
              + " box="
              + box
              + " expectedBytes="
              + expected
              + " actualBytes="
              + target.memory().byteSize()
              + " readOnly="
              + target.memory().isReadOnly());
    }
  }

  /** Otherwise a tensor may be unknown only because its file was left out. */
  private boolean intact() {
    return damaged.isEmpty() && !source.pieces().isEmpty();
  }

  private Plan plan(List<Target> targets) throws UnusableStateException {
    try {
      return Plan.of(source.pieces().stream().filter(p -> !unusable.contains(p)).toList(), targets);
    } catch (UnusableStateException e) {
      throw new UnusableStateException(
          intact() ? e.reason() : UnusableStateException.Reason.UNREADABLE,
          (damaged.isEmpty() ? "" : RestoreProblem.DAMAGED.tagged(""))
              + "cannot restore: step="
              + source.step()
              + " generation="
              + source.generation()
              + " reason=["
              + e.getMessage()
              + "] damaged="
              + damaged
              + " absent="
              + source.absent()
              + "; nothing was loaded, take another source or an earlier step");
    }
  }
}
