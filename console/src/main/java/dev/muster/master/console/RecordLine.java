package dev.muster.master.console;

import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.Sample;

/** A line of {@code events.jsonl} or of {@code history.jsonl}; the other part is null. */
record RecordLine(Event event, Sample sample) {
  static RecordLine of(Event event) {
    return new RecordLine(event, null);
  }

  static RecordLine of(Sample sample) {
    return new RecordLine(null, sample);
  }

  long atEpochMillis() {
    return event == null ? sample.atEpochMillis() : event.atEpochMillis();
  }
}
