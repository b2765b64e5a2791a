package dev.muster.protocol.run;

import dev.muster.protocol.core.Observation;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;

/**
 * The workers of a trainer formed a group: {@code generation.formed} of {@code events.jsonl}.
 *
 * @param lostSteps the committed steps that are rolled back; {@link Recovery#UNKNOWN} for a script
 *     that is restarted as a whole, and may resume from a checkpoint of its own
 * @param goesBack whether the rollback is deliberate, to continue with other data; otherwise no
 *     surviving worker holds the lost steps
 * @param reason why the group forms at this time
 * @param source what the state is read from, {@code memory} or {@code storage}; empty: the members
 *     hold the state, or training begins
 * @param fetched how many shards of the state come from peers
 * @param members workers by rank
 * @param tainted the lost steps are redone because their results may be wrong
 */
public record GroupFormed(
    long generation,
    int workers,
    long startStep,
    long lostSteps,
    boolean goesBack,
    String reason,
    String source,
    long fetched,
    List<String> members,
    boolean tainted) {
  /** The reason if new masters have taken over a group that lives. */
  public static final String ADOPTED = "adopted from the previous masters";

  private static final String TOPIC = "generation.formed";
  private static final Pattern DECISION =
      Pattern.compile("generation\\.formed: generation (\\d+): (\\d+) workers from step (\\d+):.*");

  /** The part of this event that a journal keeps. */
  public record Start(long generation, int workers, long startStep) {}

  /** Returns the event as the master reports it. */
  public Observation observation() {
    return new Observation(
        TOPIC,
        sentence(),
        Map.of(
            "generation",
            generation,
            "workers",
            workers,
            "startStep",
            startStep,
            "lostSteps",
            lostSteps,
            "goesBack",
            goesBack,
            "reason",
            reason,
            "source",
            source,
            "fetched",
            fetched,
            "members",
            members,
            "tainted",
            tainted));
  }

  private String sentence() {
    String text =
        "generation %d: %d workers from step %d: %s"
            .formatted(generation, workers, startStep, reason);
    if (!source.isEmpty()) {
      text += "; the state is read from " + source;
    }
    if (fetched > 0) {
      text += ", %d of its shards from peers".formatted(fetched);
    }
    if (goesBack) {
      text += "; it rolls back %d steps and continues with other data".formatted(lostSteps);
    } else if (tainted && lostSteps > 0) {
      text += "; %d steps are redone, since their results may be wrong".formatted(lostSteps);
    } else if (lostSteps > 0) {
      text +=
          "; no remaining worker holds step %d: %d committed steps are redone"
              .formatted(startStep + lostSteps, lostSteps);
    }
    return text;
  }

  /** Parses an event; empty for other events, and for groups of unmanaged commands. */
  public static Optional<GroupFormed> in(Event event) {
    var fields = event.fields();
    if (!event.topic().equals(TOPIC) || !fields.containsKey("startStep")) {
      return Optional.empty();
    }
    return Optional.of(
        new GroupFormed(
            number(fields, "generation"),
            (int) number(fields, "workers"),
            number(fields, "startStep"),
            number(fields, "lostSteps"),
            Boolean.TRUE.equals(fields.get("goesBack")),
            String.valueOf(fields.getOrDefault("reason", "")),
            String.valueOf(fields.getOrDefault("source", "")),
            number(fields, "fetched"),
            fields.get("members") instanceof List<?> members
                ? members.stream().map(String::valueOf).toList()
                : List.of(),
            Boolean.TRUE.equals(fields.get("tainted"))));
  }

  private static long number(Map<String, Object> fields, String name) {
    return fields.get(name) instanceof Number number ? number.longValue() : 0;
  }

  /** Reads a decision of a journal, which keeps the sentence alone; empty for other decisions. */
  public static Optional<Start> decided(String decision) {
    var match = DECISION.matcher(decision);
    return match.matches()
        ? Optional.of(
            new Start(
                Long.parseLong(match.group(1)),
                Integer.parseInt(match.group(2)),
                Long.parseLong(match.group(3))))
        : Optional.empty();
  }
}
