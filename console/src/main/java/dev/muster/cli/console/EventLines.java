package dev.muster.cli.console;

import dev.muster.master.page.AnomalyText;
import dev.muster.master.page.EventText;
import dev.muster.master.page.Words;
import dev.muster.protocol.run.Anomaly;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.GroupFormed;
import dev.muster.protocol.run.GroupStepped;
import dev.muster.protocol.run.Recovery;
import java.time.Instant;
import java.time.ZoneId;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;
import java.util.regex.Pattern;

/**
 * Turns a run's events into terminal lines. A recovery is two lines: what failed, then how the run
 * recovered and how long that took. Its phases, and events that only explain a decision, are left
 * to {@code events.jsonl} and the dashboard. Single-threaded.
 */
public final class EventLines {
  private static final DateTimeFormatter TIME = DateTimeFormatter.ofPattern("HH:mm:ss.SSS");
  private static final Pattern SUCCESS = Pattern.compile("ended with exit code 0\\b");
  private static final Pattern TERMINATED =
      Pattern.compile("ended with (SIGTERM|exit code 143)\\b");
  private static final Pattern REVOKED = Pattern.compile("^generation \\d+ ends: ");

  private static final Set<String> QUIET =
      Set.of(
          "job.detail",
          "job.ending",
          Event.RESUMED,
          GroupStepped.TOPIC,
          "worker.launched",
          "worker.retired",
          "worker.finished",
          "reload.error",
          "failure.charged",
          "generation.fenced",
          "node.skipped",
          "message.refused",
          "verdict.refused",
          "snapshots.interval",
          "copies.interval",
          "transport.chosen",
          "checkpoint.interval",
          "shutdown.overdue");

  /** The line that announces the restart of a command makes these events redundant. */
  private static final Set<String> REPEAT_RESTART =
      Set.of("recovery.restarted", "recovery.done", "group.grown", "group.changed");

  private final boolean managed;
  private final Predicate<String> lostPeer;
  private final ZoneId zone;
  private final Set<Object> hung = new HashSet<>(); // workers whose exit is no new failure
  private Event revoked; // the end of the last group; null while a group trains
  private GroupFormed next; // held back for the line that ends the recovery
  private boolean failureShown;
  private int restarts;

  /**
   * Starts before the first event.
   *
   * @param managed whether workers recover in place; otherwise all ranks of a command are restarted
   * @param lostPeer whether an error only says that another rank is gone
   */
  public EventLines(boolean managed, Predicate<String> lostPeer, ZoneId zone) {
    this.managed = managed;
    this.lostPeer = lostPeer;
    this.zone = zone;
  }

  /** Returns the lines that this event adds, often none. */
  public List<String> of(Event event) {
    if (QUIET.contains(event.topic()) || event.text().isBlank()) {
      return List.of();
    }
    if (!managed && REPEAT_RESTART.contains(event.topic())) {
      boolean trainsAgain = event.fields().containsKey("scriptStep");
      return trainsAgain ? List.of(line(event, EventText.of(event))) : List.of();
    }
    if (event.topic().startsWith(Anomaly.TOPIC)) {
      return anomaly(event);
    }
    return switch (event.topic()) {
      case "worker.exited" -> exited(event);
      case "worker.hung" -> {
        hung.add(event.fields().get("worker"));
        yield failure(event);
      }
      case "node.lost" -> failure(event);
      case "job.unpaused" -> {
        trains(); // the next group is no restart after a failure
        yield List.of(line(event, EventText.of(event)));
      }
      case "generation.revoked" -> {
        revoked = revoked == null ? event : revoked;
        yield List.of();
      }
      case "generation.formed" -> managed ? formed(event) : started(event);
      case "recovery.restarted" -> recovered(event, event.text());
      case "recovery.done" -> recovered(event, EventText.of(event) + nextGroup());
      case "group.grown", "group.changed" -> {
        trains();
        yield List.of(line(event, event.text()));
      }
      default -> List.of(line(event, EventText.of(event)));
    };
  }

  private List<String> anomaly(Event event) {
    failureShown |= event.fields().get("remedy") instanceof String remedy && !remedy.isEmpty();
    var lines = new ArrayList<>(List.of(line(event, event.text())));
    AnomalyText.evidence(event).forEach(evidence -> lines.add(line(event, "  " + evidence)));
    return lines;
  }

  private List<String> exited(Event event) {
    var text = event.text();
    if (event.fields().containsKey("worker") && hung.remove(event.fields().get("worker"))) {
      return List.of(line(event, text)); // a process that hangs in a driver may outlive SIGKILL
    }
    if (managed) {
      return failure(event);
    }
    boolean consequence =
        revoked != null && (TERMINATED.matcher(text).find() || lostPeer.test(text));
    return consequence || SUCCESS.matcher(text).find() ? List.of() : failure(event);
  }

  private List<String> failure(Event event) {
    failureShown |= !(event.fields().get("rank") instanceof Number rank && rank.intValue() < 0);
    return List.of(line(event, event.text()));
  }

  private List<String> formed(Event event) {
    if (revoked == null) {
      trains();
      return List.of(line(event, EventText.of(event)));
    }
    var lines = new ArrayList<String>();
    if (next != null && next.lostSteps() > 0) { // that group failed, but its rollback stands
      lines.add(line(event, EventText.group(next)));
    }
    next = GroupFormed.in(event).orElse(null);
    return lines;
  }

  private List<String> started(Event event) {
    if (revoked == null) {
      trains();
      return List.of(line(event, EventText.of(event)));
    }
    return recovered(
        event,
        "restarting %s after %s (restart %d)"
            .formatted(
                Words.plural(EventText.members(event), "rank"),
                Words.milliseconds(Math.max(1, event.atEpochMillis() - revoked.atEpochMillis())),
                ++restarts));
  }

  private String nextGroup() {
    return next == null || next.lostSteps() == Recovery.UNKNOWN ? "" : "; " + EventText.group(next);
  }

  /**
   * A group can end without a failed worker, such as by a broken collective: a line then says why.
   */
  private List<String> recovered(Event event, String text) {
    var lines = new ArrayList<String>();
    if (revoked != null && !failureShown) {
      lines.add(line(revoked, REVOKED.matcher(revoked.text()).replaceFirst("the group ended: ")));
    }
    lines.add(line(event, text));
    trains();
    return lines;
  }

  private void trains() {
    revoked = null;
    next = null;
    failureShown = false;
  }

  private String line(Event event, String text) {
    return TIME.withZone(zone).format(Instant.ofEpochMilli(event.atEpochMillis())) + "  " + text;
  }
}
