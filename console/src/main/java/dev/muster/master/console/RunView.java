package dev.muster.master.console;

import dev.muster.master.jmx.HostRow;
import dev.muster.master.jmx.JobStatus;
import dev.muster.master.jmx.MasterRow;
import dev.muster.master.jmx.MasterSnapshot;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.Recovery;
import dev.muster.protocol.run.Result;
import java.util.List;
import java.util.Map;

/**
 * A run's status: the figures of its dashboard, {@code muster top} and its metrics, each under one
 * name. Figures that {@code muster status --json} also has keep their name and meaning there.
 *
 * @param master HOST:PORT of the master's agent link; empty when the master is gone
 * @param hosts the figures that the nodes report of their hosts
 * @param job null before the master has published a job
 * @param result null until the run has ended
 * @param beganEpochMillis when the run's first event was written
 * @param updatedEpochMillis the time of the newest event or progress report
 * @param slotSeconds slot time per class that has any, by class name; a slot is a place for one
 *     worker, and the slot of a spare without a GPU is left out
 * @param allocatedSlotSeconds the sum of {@code slotSeconds}
 * @param recoveries the newest recoveries, oldest first
 * @param events the newest events, oldest first
 * @param rankTimes the step time by activity of each rank that reports it, in rank order
 * @param curve training loss by step, thinned out evenly
 * @param masters empty if the run has only one master
 * @param goodput the productive share of the slot time
 * @param checkpointPlace a folder or a URI
 * @param resumeCommand continues the run after its end
 */
public record RunView(
    String run,
    String role,
    long incarnation,
    String master,
    long startedEpochMillis,
    String version,
    List<MasterSnapshot.NodeRow> nodes,
    List<HostRow> hosts,
    JobStatus job,
    Result result,
    long beganEpochMillis,
    long updatedEpochMillis,
    Map<String, Double> slotSeconds,
    double allocatedSlotSeconds,
    List<Recovery> recoveries,
    List<Event> events,
    List<RankTime> rankTimes,
    List<Point> curve,
    List<MasterRow> masters,
    double goodput,
    String checkpointPlace,
    String resumeCommand) {

  /** Accepts the JSON of a master that lists no masters. */
  public RunView {
    masters = masters == null ? List.of() : masters;
  }

  /**
   * The breakdown of one rank's step time.
   *
   * @param stepMs by activity: data, forward, backward, compute, update, save, and wait (for
   *     others)
   */
  public record RankTime(int rank, Map<String, Double> stepMs) {}

  /** A point on the loss curve. */
  public record Point(long step, double loss) {}
}
