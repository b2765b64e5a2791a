package dev.muster.master.report;

import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.Recovery;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;

/** The recoveries of a run's whole life, with their causes, from its events. Not thread-safe. */
public final class RecoveryLog {
  /** The topic of the event that an operator has had a worker killed. */
  public static final String REPLACING = "worker.replacing";

  private final List<Recovery> done = new ArrayList<>();
  private final Map<Long, String> lostWorkers = new HashMap<>(); // by the recovery's generation
  private Event restart; // a script's restart that no step has followed; null: none
  private Event firstLoss; // the first lost rank since a group has trained; null: none
  private Event request; // an operator's request since a group has trained; null: none
  private String endOfGroup = ""; // why the last group that trained has ended

  void event(Event event) {
    switch (event.topic()) {
      case REPLACING -> request = event;
      case "worker.exited", "worker.hung", "worker.late" -> {
        if (firstLoss == null && event.number("rank", -1) >= 0) {
          firstLoss = event; // later losses follow from the first
        }
      }
      case "generation.revoked" -> {
        if (endOfGroup.isEmpty()) {
          endOfGroup = event.text().replaceFirst("^generation \\d+ ends: ", "");
        }
      }
      case "recovery.restarted" -> {
        endRestartBefore(event);
        restart = event.fields().containsKey("kind") ? event : null;
      }
      case "recovery.done" -> {
        endRestartBefore(event);
        add(event);
      }
      case "group.changed", "group.grown", "job.ending", Event.RESUMED -> {
        endRestartBefore(event);
        forgetCause();
      }
      default -> {} // says nothing of recoveries
    }
  }

  /** A restart counts by itself, unless this event continues the same recovery. */
  private void endRestartBefore(Event next) {
    if (restart != null && restart.number("revoked", 0) != next.number("revoked", -1)) {
      add(restart);
    }
    restart = null;
  }

  private void add(Event event) {
    var worker = event.field("worker");
    var recovery =
        new Recovery(
            event.number("generation", 0),
            cause(event),
            event.decimal("detectMs"),
            event.decimal("decideMs"),
            event.decimal("revokeMs"),
            event.decimal("regroupMs"),
            event.decimal("stateMs"),
            event.decimal("firstStepMs"),
            event.decimal("totalMs"),
            event.number("stepsRedone", Recovery.UNKNOWN),
            Recovery.Kind.valueOf(event.field("kind").toUpperCase(Locale.ROOT)));
    done.add(recovery);
    lostWorkers.put(
        recovery.generation(),
        worker.isEmpty() && firstLoss != null ? firstLoss.field("worker") : worker);
    forgetCause();
  }

  /** The events of earlier releases have the cause only in the end of the group. */
  private String cause(Event recovery) {
    var cause = recovery.fields().containsKey("cause") ? recovery.field("cause") : endOfGroup;
    var worker = recovery.field("worker");
    if (request != null && request.field("worker").equals(worker)) {
      return request.text() + "; " + cause;
    }
    return firstLoss != null && firstLoss.field("worker").equals(worker)
        ? withPlace(cause, firstLoss)
        : cause;
  }

  /** Returns a text about a failure with the line of the script that has raised it, if any. */
  static String withPlace(String text, Event failure) {
    var place = failure.field("place");
    return place.isEmpty() ? text : text + " (raised at " + place + ")";
  }

  private void forgetCause() {
    firstLoss = null;
    request = null;
    endOfGroup = "";
  }

  /** Returns all recoveries, the oldest first. */
  public List<Recovery> all() {
    return List.copyOf(done);
  }

  /** Returns at most {@code most} of the newest recoveries, the oldest first. */
  public List<Recovery> newest(int most) {
    return List.copyOf(done.subList(Math.max(0, done.size() - most), done.size()));
  }

  int count() {
    return done.size();
  }

  /** Returns the last recovery; null before the first. */
  Recovery last() {
    return done.isEmpty() ? null : done.getLast();
  }

  /** Returns the worker whose loss a generation recovered from; empty if unknown. */
  public String lostWorker(long generation) {
    return lostWorkers.getOrDefault(generation, "");
  }
}
