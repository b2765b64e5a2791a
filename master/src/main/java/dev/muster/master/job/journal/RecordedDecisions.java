package dev.muster.master.job.journal;

import dev.muster.master.job.state.JobEvent;
import dev.muster.protocol.core.Buggify;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.core.ForwardingEffects;
import dev.muster.protocol.core.Observation;
import dev.muster.protocol.run.GroupStepped;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * Passes effects on and keeps the notes, so that the journal holds each input with what was decided
 * and why. An event has one instant, the one in the journal: a clock that ran on while it is
 * handled could decide otherwise than a replay.
 */
public final class RecordedDecisions extends ForwardingEffects<JobEvent> {
  private final long atNs;
  private final List<String> decisions = new ArrayList<>();
  private boolean asked; // whether to take a rare way, which depends on the instant

  public RecordedDecisions(Effects<JobEvent> fx, long atNs) {
    over(fx);
    this.atNs = atNs;
  }

  List<String> decisions() {
    return List.copyOf(decisions);
  }

  /** Nothing was decided, nor could have been at another instant. */
  boolean none() {
    return decisions.isEmpty() && !asked;
  }

  /**
   * What the journal keeps of a note: of a recovery all but the split into phases, one of which is
   * measured while it is decided; of a group also a hash of who has which rank. A group's first
   * step decides nothing.
   */
  static Optional<String> decision(Observation observation) {
    return Optional.of(observation)
        .filter(note -> !note.topic().equals(GroupStepped.TOPIC))
        .map(RecordedDecisions::text);
  }

  private static String text(Observation observation) {
    var fields = observation.fields();
    return switch (observation.topic()) {
      case "recovery.done" ->
          "recovery.done: generation %s trains after %s ms, kind=%s stepsRedone=%s"
              .formatted(
                  fields.get("generation"),
                  fields.get("totalMs"),
                  fields.get("kind"),
                  fields.get("stepsRedone"));
      case "generation.formed" ->
          "generation.formed: %s; ranks=%08x"
              .formatted(observation.text(), fields.get("members").hashCode());
      default -> observation.topic() + ": " + observation.text();
    };
  }

  @Override
  public void note(Observation observation) {
    decision(observation).ifPresent(decisions::add);
    super.note(observation);
  }

  @Override
  public boolean buggified(Buggify point, long entity) {
    asked = true;
    return super.buggified(point, entity);
  }

  @Override
  public long nowNs() {
    return atNs;
  }
}
