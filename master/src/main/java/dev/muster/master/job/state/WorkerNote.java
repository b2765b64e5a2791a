package dev.muster.master.job.state;

import dev.muster.master.job.fleet.Worker;
import dev.muster.protocol.Group;
import dev.muster.protocol.core.Observation;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;

/**
 * Makes events about one worker, with its name, node and step as fields in addition to the text.
 */
public final class WorkerNote {
  private WorkerNote() {}

  /**
   * An event with the worker, its node, process, rank and step as fields.
   *
   * @param group the group in which the worker may have a rank
   * @param step the last step that the worker applied; -1 if unknown
   */
  public static Observation of(String topic, String text, Group group, Worker worker, long step) {
    return new Observation(
        topic,
        text,
        Map.of(
            "worker",
            worker.id.toString(),
            "node",
            worker.id.node().name(),
            "pid",
            worker.pid(),
            "rank",
            group.rankOf(worker.id).orElse(-1),
            "step",
            step));
  }

  /** Returns the event with the file and line of the worker's error, if these are known. */
  public static Observation withPlace(Observation note, Optional<String> place) {
    var fields = new LinkedHashMap<>(note.fields());
    place.ifPresent(fileAndLine -> fields.put("place", fileAndLine));
    return new Observation(note.topic(), note.text(), fields);
  }
}
