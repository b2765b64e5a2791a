package dev.muster.master.report;

import dev.muster.master.jmx.JobSnapshot;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.GroupFormed;
import dev.muster.protocol.run.GroupStepped;
import java.util.Map;
import java.util.TreeMap;

/**
 * What went wrong so far, gathered from a job's events: losses by cause, and the last one. One
 * thread.
 */
final class Incidents {
  private static final Map<String, String> CAUSES =
      Map.of(
          "worker.exited",
          "exit",
          "worker.hung",
          "hang",
          "node.lost",
          "node",
          "worker.late",
          "start");

  private final Map<String, Long> losses = new TreeMap<>();
  private final int restarts;
  private int restartsRemaining;
  private JobSnapshot.Failure lastFailure;
  private Event request; // of an operator to replace a worker, in this group; null: none
  private boolean isOfSameGroup; // further failures follow from the last one
  private long checkpointStep;
  private long checkpointEpochMillis;
  private String slowRank = "";

  /**
   * Begins without an incident.
   *
   * @param restarts user errors that the job may have in all
   */
  Incidents(int restarts) {
    this.restarts = restarts;
    this.restartsRemaining = restarts;
  }

  void event(Event event) {
    var cause = CAUSES.get(event.topic());
    if (cause != null) {
      losses.merge(cause, 1L, Long::sum);
      lastFailure = isOfSameGroup ? lastFailure : failure(cause, event);
      isOfSameGroup |= event.number("rank", 0) >= 0;
    }
    switch (event.topic()) {
      case "failure.charged" -> restartsRemaining = (int) event.number("restartsRemaining", 0);
      case Event.RESUMED -> restartsRemaining = restarts;
      case "checkpoint.committed" -> stored(event.number("step", 0), event.atEpochMillis());
      case RecoveryLog.REPLACING -> request = event;
      case "rank.slow" -> slowRank = event.text();
      case "generation.formed" -> {
        slowRank = ""; // it is looked for anew
        isOfSameGroup = false;
        request = null;
        GroupFormed.in(event)
            .filter(group -> group.source().equals("storage"))
            .filter(group -> group.startStep() != checkpointStep)
            .ifPresent(group -> stored(group.startStep(), 0));
      }
      case GroupStepped.TOPIC -> {
        if (event.number("step", 0) <= checkpointStep) { // after a rewind
          stored(event.number("step", 0) - 1, 0);
        }
      }
      default -> {} // nothing went wrong
    }
  }

  private void stored(long step, long atEpochMillis) {
    checkpointStep = step;
    checkpointEpochMillis = atEpochMillis;
  }

  private JobSnapshot.Failure failure(String cause, Event event) {
    boolean isWished = request != null && request.field("worker").equals(event.field("worker"));
    return new JobSnapshot.Failure(
        cause,
        event.field("node"),
        event.field("worker"),
        (int) event.number("rank", -1),
        event.number("step", -1),
        event.atEpochMillis(),
        isWished
            ? request.text() + "; " + event.text()
            : RecoveryLog.withPlace(event.text(), event));
  }

  /** On storage; 0 before the first. */
  long checkpointStep() {
    return checkpointStep;
  }

  /** When it was complete; 0 before the first. */
  long checkpointEpochMillis() {
    return checkpointEpochMillis;
  }

  /** What is known of the rank that all others of the present group wait for; empty: none. */
  String slowRank() {
    return slowRank;
  }

  int restartsRemaining() {
    return restartsRemaining;
  }

  Map<String, Long> losses() {
    return losses;
  }

  /** Null before the first. */
  JobSnapshot.Failure lastFailure() {
    return lastFailure;
  }
}
