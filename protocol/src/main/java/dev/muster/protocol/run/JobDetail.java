package dev.muster.protocol.run;

import dev.muster.protocol.core.Observation;
import java.util.Locale;
import java.util.Map;

/** What a job is doing: {@code job.detail} of {@code events.jsonl}. */
public record JobDetail(Doing doing, String text) {
  private static final String TOPIC = "job.detail";

  /** Kinds of it, by which programs tell them apart. */
  public enum Doing {
    WAITING,
    REGROUPING,
    TRAINING,
    FINISHING;

    private String field() {
      return name().toLowerCase(Locale.ROOT);
    }

    /** Whether a master that says this has just begun to do so. */
    public boolean in(Observation observation) {
      return in(observation.topic(), observation.fields());
    }

    /** Whether a logged event says that the master has just begun this activity. */
    public boolean in(Event event) {
      return in(event.topic(), event.fields());
    }

    private boolean in(String topic, Map<String, Object> fields) {
      return topic.equals(TOPIC) && field().equals(fields.get("doing"));
    }
  }

  /** As the master tells it. */
  public Observation observation() {
    return new Observation(TOPIC, text, Map.of("doing", doing.field()));
  }
}
