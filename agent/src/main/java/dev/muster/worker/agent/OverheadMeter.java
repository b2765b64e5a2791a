package dev.muster.worker.agent;

import dev.muster.protocol.TrainingTime;
import dev.muster.protocol.WorkerId;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/** Sums the training time and the overhead of a node's ranks in one group, at each heartbeat. */
final class OverheadMeter {
  private final long generation;
  private final Map<WorkerId, TrainingTime> sums = new TreeMap<>();
  private Map<WorkerId, Reading> training = Map.of(); // at the last heartbeat
  private long readNs;

  OverheadMeter(long generation) {
    this.generation = generation;
  }

  void read(List<Reading> readings, long nowNs) {
    var before = training;
    training = new HashMap<>();
    for (var now : readings) {
      var then = before.get(now.worker());
      if (then != null) {
        var time = new TrainingTime(nowNs - readNs, now.overhead().since(then.overhead()));
        sums.merge(now.worker(), time, TrainingTime::plus);
      }
      if (trains(now)) {
        training.put(now.worker(), now);
      }
    }
    readNs = nowNs;
  }

  /** Returns the sums of the costliest rank since the group began. */
  TrainingTime costliest() {
    return TrainingTime.costliest(sums.values());
  }

  private boolean trains(Reading reading) {
    return switch (reading.phase()) {
      case COMPUTING, WAITING, AGREEING, APPLYING, TAIL, RUNNING ->
          reading.generation() == generation;
      case STARTING, IDLE, JOINING, RESTORING, FINISHED -> false;
    };
  }
}
