package dev.muster.protocol.run;

import dev.muster.protocol.core.Observation;
import java.util.Map;
import java.util.Optional;

/**
 * A group has made its first step: {@code group.stepped} of {@code events.jsonl}. Only this event
 * shows where a script that is restarted as a whole has resumed.
 */
public record GroupStepped(long generation, long step) {
  public static final String TOPIC = "group.stepped";

  /** Returns the event as the master reports it. */
  public Observation observation() {
    return new Observation(
        TOPIC,
        "generation %d has made its first step, %d".formatted(generation, step),
        Map.of("generation", generation, "step", step));
  }

  /** Parses an event; empty for other events. */
  public static Optional<GroupStepped> in(Event event) {
    return event.topic().equals(TOPIC)
        ? Optional.of(new GroupStepped(event.number("generation", 0), event.number("step", 0)))
        : Optional.empty();
  }
}
