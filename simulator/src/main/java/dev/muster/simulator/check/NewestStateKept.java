package dev.muster.simulator.check;

import dev.muster.protocol.core.Observation;
import dev.muster.simulator.checkpoint.StateId;
import java.util.Comparator;
import java.util.List;
import java.util.TreeMap;

/**
 * Training never resumes from before the newest sound state unasked, and never to step 0 while a
 * checkpoint exists, even a damaged checkpoint. A state after the start of a later group was rolled
 * back by that group.
 */
final class NewestStateKept extends Invariant {
  private final TreeMap<Long, Long> starts = new TreeMap<>(); // by generation
  private final TreeMap<Long, Long> rolledBack = new TreeMap<>(); // sound step by generation
  private long newestGeneration;

  /** An anomaly asks for a rollback, which gives up the states after its sound step. */
  @Override
  public void noted(long nowNs, Observation note) {
    if (note.topic().equals("generation.formed") && note.fields().containsKey("startStep")) {
      began(number(note, "generation"), number(note, "startStep"));
    } else if (note.fields().get("soundStep") instanceof Number sound && sound.longValue() >= 0) {
      rolledBack.merge(newestGeneration, sound.longValue(), Math::min);
    }
  }

  @Override
  public void resumed(
      long nowNs, long generation, long startStep, List<StateId> sound, List<StateId> stored) {
    sound.stream()
        .filter(state -> state.step() > startStep && counts(state, generation))
        .max(Comparator.comparingLong(StateId::step))
        .or(() -> stored.stream().filter(s -> startStep == 0 && counts(s, generation)).findAny())
        .ifPresent(state ->
            violated(
                nowNs,
                "training went behind a saved state: generation=%d startStep=%d saved=[%s]"
                    .formatted(generation, startStep, state)));
    began(generation, startStep);
  }

  private void began(long generation, long startStep) {
    newestGeneration = Math.max(newestGeneration, generation);
    starts.put(generation, startStep);
  }

  private boolean counts(StateId state, long forGeneration) {
    if (state.generation() >= forGeneration) {
      return true;
    }
    var later = starts.subMap(state.generation(), false, forGeneration, false).values();
    var bounds = rolledBack.tailMap(state.generation(), true).values();
    return later.stream().allMatch(start -> start >= state.step())
        && bounds.stream().allMatch(bound -> bound >= state.step());
  }
}
