package dev.muster.benchmarks.mishaps;

import dev.muster.benchmarks.mishaps.Fact.Place;
import dev.muster.benchmarks.mishaps.Mishap.Kind;
import java.util.Collections;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Stream;

/**
 * The promises that a run must keep, as pure functions of its facts. Each returns the first breach.
 * None asks which state Muster has chosen, or why.
 */
final class Oracles {
  /** The campaign's {@code muster.checkpoint.keep-last}. */
  static final int KEEP_LAST = 2;

  private static final Set<Integer> REFUSALS = Set.of(2, 93);

  private Oracles() {}

  /** Returns the breaches that need no reference, also for a run that has not ended. */
  static List<String> breaches(List<Fact> facts) {
    return Stream.of(
            wentBack(facts),
            vanished(facts),
            deletedSilently(facts),
            refused(facts),
            continuedChangedJob(facts))
        .flatMap(Optional::stream)
        .toList();
  }

  /** Training never resumes before the newest state that was saved and that no mishap destroyed. */
  static Optional<String> wentBack(List<Fact> facts) {
    var newest = new EnumMap<Place, Long>(Place.class);
    for (var fact : facts) {
      switch (fact) {
        case Fact.Saved(var place, long step) -> newest.merge(place, step, Math::max);
        case Fact.Listed(var place, var steps, _) ->
            steps.forEach(step -> newest.merge(place, step, Math::max));
        case Fact.Lost(var place) -> newest.remove(place);
        case Fact.Trains(long after) when newest.values().stream().anyMatch(at -> at > after) -> {
          return breach("training went back to step %d, behind the sound states %s", after, newest);
        }
        default -> {}
      }
    }
    return Optional.empty();
  }

  /**
   * A checkpoint of Muster is deleted only when enough newer ones are complete; on a full disk, one
   * is enough. The scripts keep all their own checkpoints.
   */
  static Optional<String> vanished(List<Fact> facts) {
    var before = new HashMap<Place, Set<Long>>();
    int needed = KEEP_LAST;
    for (var fact : facts) {
      if (isStrike(fact, Set.of(Kind.DISK_FULL))) {
        needed = 1;
      } else if (fact instanceof Fact.Listed now) {
        for (long step : gone(before, now)) {
          long newer = now.steps().stream().filter(other -> other > step).count();
          if (now.place() == Place.SCRIPT || newer < needed) {
            return breach(
                "checkpoint %d vanished from %s, leaving %s", step, now.place(), now.steps());
          }
        }
      }
    }
    return Optional.empty();
  }

  /** Each deletion has its line in the log when the start ends, unless Muster was killed. */
  static Optional<String> deletedSilently(List<Fact> facts) {
    var before = new HashMap<Place, Set<Long>>();
    var deleted = new TreeSet<Long>();
    var logged = new TreeSet<Long>();
    boolean isKilled = false;
    for (var fact : facts) {
      switch (fact) {
        case Fact.Started _ -> {
          deleted.clear();
          isKilled = false;
        }
        case Fact.Struck(var mishap) -> isKilled |= mishap.kind() == Kind.KILL_ALL;
        case Fact.Listed now when now.place() == Place.STORAGE -> deleted.addAll(gone(before, now));
        case Fact.DeletionLogged(long step) -> logged.add(step);
        case Fact.Exited _ -> {
          deleted.removeAll(logged);
          if (!isKilled && !deleted.isEmpty()) {
            return breach("the checkpoints %s were deleted without a line in the log", deleted);
          }
        }
        default -> {}
      }
    }
    return Optional.empty();
  }

  /**
   * An unchanged job is not refused, unless its storage is still absent, and a start that meets no
   * mishap succeeds.
   */
  static Optional<String> refused(List<Fact> facts) {
    var lasting = EnumSet.noneOf(Kind.class);
    boolean isDisturbed = false;
    for (var fact : facts) {
      switch (fact) {
        case Fact.Struck(var mishap) -> {
          isDisturbed |= mishap.phase() != Mishap.Phase.BETWEEN_STARTS || lasts(mishap.kind());
          lasting.add(mishap.kind());
        }
        case Fact.Mended(var kind) -> lasting.remove(kind);
        case Fact.Exited(int code) -> {
          boolean isExcused =
              lasting.contains(Kind.DISK_ABSENT) || !Collections.disjoint(lasting, Kind.CHANGES);
          if (REFUSALS.contains(code) && !isExcused) {
            return breach("the unchanged job was refused with exit code %d", code);
          }
          if (code != 0 && !isDisturbed) {
            return breach("a start that met no mishap ended with exit code %d", code);
          }
          isDisturbed = false;
        }
        default -> {}
      }
    }
    return Optional.empty();
  }

  /** A job whose model, configuration or data has changed neither trains on nor succeeds. */
  static Optional<String> continuedChangedJob(List<Fact> facts) {
    boolean isChanged = false;
    for (var fact : facts) {
      if (isStrike(fact, Kind.CHANGES)) {
        isChanged = true;
      } else if (fact instanceof Fact.Mended(var kind) && Kind.CHANGES.contains(kind)) {
        isChanged = false;
      } else if (isChanged && (fact instanceof Fact.Trains || fact.equals(new Fact.Exited(0)))) {
        return breach("the changed job was not refused: %s", fact);
      }
    }
    return Optional.empty();
  }

  /**
   * The run ends with exit code 0, and with torchrun's weights on every rank.
   *
   * @param reference the digest of each rank under torchrun
   */
  static Optional<String> wrongResult(List<Fact> facts, Map<Integer, String> reference) {
    var codes = facts.stream().filter(Fact.Exited.class::isInstance).toList();
    if (codes.isEmpty() || !codes.getLast().equals(new Fact.Exited(0))) {
      return breach("the run has not succeeded: %s", codes);
    }
    return weights(facts).equals(reference)
        ? Optional.empty()
        : breach("exit code 0 with the weights %s, and torchrun has %s", weights(facts), reference);
  }

  /** Returns the digest that each rank has exported last. */
  static Map<Integer, String> weights(List<Fact> facts) {
    var digests = new TreeMap<Integer, String>();
    for (var fact : facts) {
      if (fact instanceof Fact.Exported(int rank, var digest)) {
        digests.put(rank, digest);
      }
    }
    return digests;
  }

  /** Returns the steps that have vanished since the place's last listing, and notes the new one. */
  private static Set<Long> gone(Map<Place, Set<Long>> listings, Fact.Listed now) {
    var present = new TreeSet<>(now.steps());
    present.addAll(now.aside());
    var gone = new TreeSet<>(listings.getOrDefault(now.place(), Set.of()));
    gone.removeAll(present);
    listings.put(now.place(), present);
    return gone;
  }

  /** Whether a mishap between two starts can excuse a failure of the second. */
  private static boolean lasts(Kind kind) {
    return kind != Kind.HARMLESS_EDIT && kind != Kind.NEW_HOST && kind != Kind.SHM_EMPTIED;
  }

  private static boolean isStrike(Fact fact, Set<Kind> kinds) {
    return fact instanceof Fact.Struck(var mishap) && kinds.contains(mishap.kind());
  }

  private static Optional<String> breach(String pattern, Object... values) {
    return Optional.of(pattern.formatted(values));
  }
}
