package dev.muster.master.page;

import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.GroupFormed;
import dev.muster.protocol.run.JobDetail;
import dev.muster.protocol.run.Recovery;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;

/**
 * Events and states as plain sentences, for the terminal and the dashboard. The master's own texts
 * carry the figures behind each decision and stay in {@code events.jsonl}; a text that is not
 * recognized here is shown as it is.
 */
public final class EventText {
  private static final Pattern WAITING =
      Pattern.compile("waiting for workers: (\\d+) starting; (.*)");
  private static final Pattern READY =
      Pattern.compile("minWorkers=(\\d+) (?:usable|workers)=(\\d+)");
  private static final Pattern FIGURES = Pattern.compile("(?:[a-z ]+: )?(?:\\w+=\\d+ ?)+");
  private static final Pattern SECONDS = Pattern.compile("\\d+\\.\\d s\\b");

  private EventText() {}

  /** Returns an event as one sentence, without the time. */
  public static String of(Event event) {
    return switch (event.topic()) {
      case "job.detail" -> detail(event.text());
      case "node.registered" -> registered(event);
      case "job.paused" -> "the run pauses: " + event.text();
      case "job.unpaused" -> "the run resumes: " + event.text();
      case "generation.formed" -> formed(event);
      case "recovery.done" -> recovered(event);
      case "checkpoint.committed" -> saved(event);
      case "salvage.begun" ->
          event
              .text()
              .replaceFirst("^(step \\d+) of .* job ends$", "saving $1 before the job ends");
      case "failure.charged" -> charged(event);
      case "checkpoint.interval", "copies.interval" ->
          event.text().replaceFirst("^(\\w+): a round (every [^:]+): .*", "$1 $2");
      case "snapshots.interval" -> event.text().replaceFirst(": .*=.*", "");
      default -> event.text();
    };
  }

  /** Describes what the job is doing, from the text of a {@link JobDetail}. */
  public static String detail(String text) {
    var waiting = WAITING.matcher(text);
    if (!waiting.matches()) {
      return text.replaceFirst("^generation \\d+ joins$", "workers are connecting");
    }
    var counts = new ArrayList<String>();
    var ready = READY.matcher(waiting.group(2));
    if (ready.find() && !ready.group(2).equals("0")) {
      counts.add("%s ready (at least %s needed)".formatted(ready.group(2), ready.group(1)));
    }
    if (!waiting.group(1).equals("0")) {
      counts.add(waiting.group(1) + " starting");
    }
    var clauses = new ArrayList<String>();
    clauses.add("waiting for workers" + (counts.isEmpty() ? "" : ": " + String.join(", ", counts)));
    for (var clause : waiting.group(2).split("; ")) {
      if (!FIGURES.matcher(clause).matches()) {
        clauses.add(clause);
      }
    }
    return String.join("; ", clauses);
  }

  /** Describes how many workers train, from which step, and where their state came from. */
  public static String group(GroupFormed group) {
    var workers = Words.plural(group.workers(), "worker");
    if (group.reason().equals(GroupFormed.ADOPTED)) {
      return "new masters take over the group of %s, which had made step %d"
          .formatted(workers, group.startStep());
    }
    if (group.lostSteps() == Recovery.UNKNOWN) {
      return "the script starts again with " + workers;
    }
    var text =
        group.startStep() == 0
            ? "training starts with " + workers
            : "training resumes from step %d with %s".formatted(group.startStep(), workers);
    var source =
        switch (group.source()) {
          case "" -> "";
          case "storage" -> ", restored from a checkpoint";
          default ->
              ", restored from snapshots in memory"
                  + (group.fetched() > 0
                      ? " (%s from peers)".formatted(Words.plural(group.fetched(), "shard"))
                      : "");
        };
    text += source;
    if (group.goesBack()) {
      return text + "; rolled back %s to continue with other data".formatted(steps(group));
    }
    if (group.tainted() && group.lostSteps() > 0) {
      return text + "; rolled back %s whose results may be wrong".formatted(steps(group));
    }
    return switch ((int) Math.min(2, group.lostSteps())) {
      case 0 -> text;
      case 1 -> text + "; 1 committed step is redone";
      default -> text + "; %d committed steps are redone".formatted(group.lostSteps());
    };
  }

  /** Returns how many ranks a {@code generation.formed} event lists. */
  public static int members(Event event) {
    return event.fields().get("members") instanceof List<?> members ? members.size() : 0;
  }

  private static String steps(GroupFormed group) {
    return Words.plural(group.lostSteps(), "step");
  }

  private static String formed(Event event) {
    return GroupFormed.in(event)
        .map(EventText::group)
        .orElseGet(() ->
            members(event) == 0
                ? event.text()
                : "starting " + Words.plural(members(event), "rank"));
  }

  private static String registered(Event event) {
    if (!(event.fields().get("slots") instanceof Number slots
        && event.fields().get("node") instanceof String node)) {
      return event.text();
    }
    var text =
        "node %s registered with %s".formatted(node, Words.plural(slots.longValue(), "slot"));
    if (Boolean.TRUE.equals(event.fields().get("givenUp"))) {
      return text + " after it was declared dead; its ranks were reassigned";
    }
    return event.fields().get("workers") instanceof Number workers && workers.intValue() > 0
        ? text + " and " + Words.plural(workers.longValue(), "running worker")
        : text;
  }

  private static String saved(Event event) {
    if (!(event.fields().get("step") instanceof Number step)) {
      return event.text();
    }
    var took = SECONDS.matcher(event.text());
    // The time includes the training until that step.
    var after = took.find() ? ", %s after it was requested".formatted(took.group()) : "";
    return "checkpoint of step %d saved%s".formatted(step.longValue(), after);
  }

  private static String recovered(Event event) {
    long redone = event.fields().get("stepsRedone") instanceof Number n ? n.longValue() : 0;
    boolean hasNoStep = redone == Recovery.UNKNOWN && !event.fields().containsKey("firstStepMs");
    if (!(event.fields().get("totalMs") instanceof Number totalMs) || hasNoStep) {
      return event.text();
    }
    var how =
        switch (String.valueOf(event.fields().get("kind"))) {
          case "SPARE" -> " with a warm spare";
          case "COLD" -> " with a new process";
          case "SHRINK" -> " by shrinking the group";
          case "REBUILD" -> " with the same workers";
          case "RESTART" -> redone != 0 ? " by rolling back" : " from a saved state";
          default -> "";
        };
    if (event.fields().get("scriptStep") instanceof Number step) {
      how =
          " by restarting the script, which has made step %d; %s redone"
              .formatted(
                  step.longValue(),
                  switch ((int) Math.min(2, redone)) {
                    case (int) Recovery.UNKNOWN -> "an unknown number of steps is";
                    case 1 -> "1 step is";
                    default -> redone + " steps are";
                  });
    }
    // Always in one unit: scripts compare this number.
    return "recovered in " + Math.round(totalMs.doubleValue()) + " ms" + how;
  }

  private static String charged(Event event) {
    var fields = event.fields();
    if (!"restart".equals(fields.get("verdict"))) {
      return event.text();
    }
    var failure = "the failure of worker " + fields.get("worker");
    return "USER_ERROR".equals(fields.get("kind"))
            && fields.get("restartsRemaining") instanceof Number left
        ? failure
            + " counts as a user error; "
            + Words.plural(left.longValue(), "restart")
            + " left"
        : failure + " does not count as a user error";
  }
}
