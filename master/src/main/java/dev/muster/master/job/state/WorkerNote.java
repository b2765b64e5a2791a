package dev.muster.master.job.state;

import dev.muster.master.job.fleet.Worker;
import dev.muster.protocol.Group;
import dev.muster.protocol.core.Observation;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;

/** Makes events that tell of one worker: who, where and at which step, beside their sentence. */
public final class WorkerNote {
  private WorkerNote() {}

  /**
   * An event with the worker, its node, process, rank and step as fields.
   *
   * @param group in which it may have a rank
   * @param step last one it applied, -1 when unknown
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
    place.ifPresent(known -> fields.put("place", known));
    return new Observation(note.topic(), note.text(), fields);
  }
}
