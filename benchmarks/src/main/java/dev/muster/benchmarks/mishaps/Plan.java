package dev.muster.benchmarks.mishaps;

import dev.muster.benchmarks.mishaps.Mishap.Kind;
import dev.muster.benchmarks.mishaps.Mishap.Phase;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.function.ToIntFunction;
import java.util.stream.Stream;

/** The script and the one to three mishaps of a run, which follow from its seed alone. */
record Plan(long seed, Setup setup, List<Mishap> mishaps) {
  static final int STEPS = 40;
  static final int RANKS = 2;

  static Plan of(long seed) {
    var random = new SplittableRandom(seed);
    var setup = draw(random, Setup.values(), each -> each.weight);
    int count = List.of(1, 2, 2, 3, 3).get(random.nextInt(5));
    var mishaps = new ArrayList<Mishap>();
    long step = random.nextInt(4, 13);
    while (mishaps.size() < count) {
      var kind = draw(random, Kind.values(), each -> weight(each, setup, mishaps, count));
      var phase = draw(random, Phase.values(), each -> weight(each, kind, mishaps));
      if (phase == Phase.STEP || phase == Phase.SAVE) {
        step += random.nextInt(3, 10);
      }
      // Only rank 0 writes the script's own checkpoints.
      mishaps.add(new Mishap(kind, phase, step, phase == Phase.SAVE ? 0 : random.nextInt(RANKS)));
    }
    return new Plan(seed, setup, List.copyOf(mishaps));
  }

  boolean has(Kind kind) {
    return mishaps.stream().anyMatch(mishap -> mishap.kind() == kind);
  }

  private static int weight(Kind kind, Setup setup, List<Mishap> earlier, int count) {
    boolean isDown = isDown(earlier);
    boolean mayChange = isDown && lacks(earlier, Kind.CHANGES);
    // Damage shows at the next resume, so the last mishap is more often one that causes a resume.
    int lasting = earlier.size() < count - 1 ? 3 : 1;
    return switch (kind) {
      case EXCEPTION -> isDown ? 8 : 12;
      case KILL_RANK -> isDown ? 3 : 6;
      case KILL_ALL, SIGTERM -> isDown ? 2 : 6;
      case SIGTERM_ALL, SIGINT -> isDown ? 1 : 3;
      case SUSPENSION -> 2;
      case DISK_FULL, DISK_ABSENT -> lacks(earlier, Kind.OF_DISK) ? (isDown ? 8 : lasting + 1) : 0;
      case SHM_FULL -> lacks(earlier, Kind.OF_SHM) ? lasting + 1 : 0;
      case SHM_ABSENT, SHM_EMPTIED -> lacks(earlier, Kind.OF_SHM) ? lasting : 0;
      case HARMLESS_EDIT -> isDown ? 12 : 1;
      case MISFITTING_EDIT, FAILING_LOADS -> mayChange ? 8 : 0;
      // A script that loads its own checkpoint decides for itself whether it resumes.
      case CHANGED_CONFIG, CHANGED_DATA ->
          mayChange && setup.level != Setup.Level.OWN_CHECKPOINT ? 10 : 0;
      case NEW_HOST -> isDown && Kind.ENDING.contains(earlier.getLast().kind()) ? 40 : 0;
    };
  }

  private static int weight(Phase phase, Kind kind, List<Mishap> earlier) {
    boolean interrupts = Kind.ENDING.contains(kind) || Kind.OF_A_RANK.contains(kind);
    if (isDown(earlier) && !interrupts && kind != Kind.SUSPENSION) {
      return phase == Phase.BETWEEN_STARTS ? 1 : 0;
    }
    var inTraining = earlier.stream().filter(mishap -> mishap.phase() != Phase.SETUP).toList();
    boolean resumes = !lacks(inTraining, Kind.ENDING) || !lacks(inTraining, Kind.OF_A_RANK);
    boolean hasTrained = earlier.stream().anyMatch(mishap -> mishap.phase() == Phase.AFTER_LOOP);
    // A state that fails to load twice may be passed over, so one resume is hit at most.
    boolean isFirst = earlier.stream().noneMatch(mishap -> mishap.phase() == phase);
    return switch (phase) {
      case SETUP -> interrupts && isFirst && (resumes || earlier.isEmpty()) ? 1 : 0;
      case RESUME -> resumes && isFirst ? 6 : 0;
      case STEP -> hasTrained ? 1 : 6;
      case SAVE -> hasTrained ? 0 : 2;
      case AFTER_LOOP -> interrupts && isFirst ? 2 : 0;
      case BETWEEN_STARTS -> 0;
    };
  }

  /** Whether these mishaps leave the run between two starts. */
  private static boolean isDown(List<Mishap> earlier) {
    return !earlier.isEmpty()
        && (Kind.ENDING.contains(earlier.getLast().kind())
            || earlier.getLast().phase() == Phase.BETWEEN_STARTS);
  }

  private static boolean lacks(List<Mishap> mishaps, Set<Kind> kinds) {
    return mishaps.stream().map(Mishap::kind).noneMatch(kinds::contains);
  }

  private static <T> T draw(SplittableRandom random, T[] values, ToIntFunction<T> weight) {
    var lots =
        Stream.of(values)
            .flatMap(value -> Collections.nCopies(weight.applyAsInt(value), value).stream())
            .toList();
    return lots.get(random.nextInt(lots.size()));
  }
}
