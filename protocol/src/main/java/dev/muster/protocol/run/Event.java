package dev.muster.protocol.run;

import dev.muster.protocol.core.Observation;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.Map;

/**
 * One line of {@code events.jsonl}: an observation with the wall-clock time it was written.
 *
 * @param topic dotted, lower case
 * @param text a sentence
 * @param fields values behind the sentence, in the order given
 */
public record Event(long atEpochMillis, String topic, String text, Map<String, Object> fields) {
  /** The topic with which a run's command begins again, after a stop, a failure or a kill. */
  public static final String RESUMED = "run.resumed";

  public Event {
    topic = topic == null ? "" : topic;
    text = text == null ? "" : text;
    fields = fields == null ? Map.of() : Collections.unmodifiableMap(new LinkedHashMap<>(fields));
  }

  public static Event of(long atEpochMillis, Observation observation) {
    return new Event(atEpochMillis, observation.topic(), observation.text(), observation.fields());
  }

  /** Returns a field that is a whole number, or {@code absent}. */
  public long number(String name, long absent) {
    return fields.get(name) instanceof Number number ? number.longValue() : absent;
  }

  /** Returns a field that is a number, or NaN. */
  public double decimal(String name) {
    return fields.get(name) instanceof Number number ? number.doubleValue() : Double.NaN;
  }

  /** Returns a field as text, which is empty if there is no such field. */
  public String field(String name) {
    return String.valueOf(fields.getOrDefault(name, ""));
  }
}
