package dev.muster.master.job.state;

import dev.muster.protocol.Generation;
import dev.muster.protocol.Group;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.core.Observation;
import dev.muster.protocol.message.ToMaster.Milestone;
import dev.muster.protocol.run.Recovery;
import dev.muster.protocol.run.Result;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Measures how long each recovery of a job takes, from the failure to the next group's first step.
 */
public final class Recoveries {
  private static final long RESTART_NS = 30_000_000_000L; // until a recovery has been measured
  private static final long RESTART_NS_MAX = 3_600_000_000_000L;
  private static final double REGROUP_MS = 1000; // until a recovery has been measured

  private static final Set<Recovery.Kind> WARM =
      EnumSet.of(Recovery.Kind.SPARE, Recovery.Kind.SHRINK, Recovery.Kind.REBUILD);

  private final Evidence evidence;
  private final List<Recovery> done = new ArrayList<>();
  private final List<Result.Drained> drains = new ArrayList<>();
  private RecoveryClock clock; // null: no recovery is under way
  private boolean wished; // an operator, not a failure, has ended the group
  private boolean draining; // the group has ended because nodes leave

  /** Creates the record of a job without any recovery. */
  public Recoveries(Evidence evidence) {
    this.evidence = evidence;
  }

  /** Returns the recoveries as they ended, and last any restart that no step has followed. */
  public List<Recovery> done() {
    return Stream.concat(done.stream(), restartWithoutStep().stream()).toList();
  }

  private Optional<Recovery> restartWithoutStep() {
    return Optional.ofNullable(clock)
        .filter(open -> open.restarted() != null)
        .map(open -> open.reportRestart(evidence.behind(open.revoked)));
  }

  /** Returns how many recoveries have ended. */
  public int count() {
    return done.size();
  }

  /** Returns the mean measured time from a failure until training continues. */
  public long restartNs() {
    double ms = done.stream().mapToDouble(Recovery::totalMs).average().orElse(-1);
    return ms < 0 ? RESTART_NS : Math.clamp((long) (ms * 1e6), 0, RESTART_NS_MAX);
  }

  /** Returns the mean measured time to change from one group of running processes to the next. */
  public long regroupNs() {
    return (long)
        (1e6
            * done.stream()
                .filter(one -> WARM.contains(one.kind()))
                .mapToDouble(one -> one.totalMs() - one.detectMs())
                .average()
                .orElse(REGROUP_MS));
  }

  /** Returns whether a recovery is under way, or a change of the group without a failure. */
  public boolean underWay() {
    return clock != null;
  }

  /** Returns whether a failure has ended a group, and no step has followed. */
  boolean followsFailure() {
    return clock != null && !clock.grows;
  }

  /** Why the group ends or has ended; valid only while a recovery is under way. */
  public String cause() {
    return clock.cause().text();
  }

  /** When the failure was reported; valid only while a recovery is under way. */
  public long heardNs() {
    return clock.heardNs();
  }

  /** A group has to end. If a recovery is under way, this end becomes a part of it. */
  public void begin(GroupEndCause cause, Generation revoked, long nowNs) {
    if (clock == null || clock.grows) {
      clock = new RecoveryClock(cause, revoked, nowNs);
    }
  }

  /** Another failure occurs while a group ends. */
  public void another(GroupEndCause cause, Generation revoked, long nowNs) {
    if (clock.grows) {
      clock = new RecoveryClock(cause, revoked, nowNs);
    } else {
      clock.another(cause, nowNs);
    }
  }

  /** A worker of the group that is over had failed: that may be why the group ended. */
  public void explained(GroupEndCause cause, long nowNs) {
    if (clock != null) {
      clock.explained(cause, nowNs);
    }
  }

  /** A group ends to take in more workers: nothing failed. */
  public void grow(GroupEndCause cause, Generation revoked, long nowNs) {
    restartWithoutStep().ifPresent(done::add);
    clock = RecoveryClock.ofGrowth(cause, revoked, nowNs);
    wished = false;
    draining = false;
  }

  /** A group ends since an operator wants another group: nothing failed. */
  public void wish(GroupEndCause cause, Generation revoked, long nowNs) {
    grow(cause, revoked, nowNs);
    wished = true;
  }

  /** A group ends because nodes leave. A recovery that is under way remains a recovery. */
  public void drain(GroupEndCause cause, Generation revoked, long nowNs) {
    if (clock == null || clock.grows) {
      wish(cause, revoked, nowNs);
      draining = true;
    }
  }

  /** A node has left on notice. */
  public void drained(Result.Drained node) {
    drains.add(node);
  }

  /** The nodes that have left on notice, in order. */
  public List<Result.Drained> drains() {
    return List.copyOf(drains);
  }

  /** The group is told that it ends. */
  public void decided(long nowNs) {
    clock.decided(nowNs);
  }

  /** Records how long an event took by the real clock. The figure is only shown to the user. */
  public void eventTook(long ns) {
    if (clock != null) {
      clock.eventTook(ns);
    }
  }

  /** Nothing can commit in the group any more. */
  public void revoked(long nowNs) {
    clock.revoked(nowNs);
  }

  /**
   * The next group is chosen.
   *
   * @param isExact false if the former group may have made steps beyond {@code reached}
   */
  public void formed(Recovery.Kind kind, long reached, long stepsLost, boolean isExact) {
    clock.formed(kind, reached, stepsLost, isExact);
  }

  /** All nodes of the next group have reached this milestone. */
  public void reached(Milestone milestone, long nowNs) {
    if (clock != null) {
      clock.reached(milestone, nowNs);
    }
  }

  /**
   * The group has begun. Logs the duration of the recovery, if one was under way.
   *
   * @param asWhole whether the group runs the script from its first line, and has made no step yet
   */
  public void end(Group group, boolean asWhole, Effects<JobEvent> fx) {
    if (clock == null) {
      return;
    }
    var ended = clock;
    clock = null;
    boolean planned = ended.grows && !(draining && ended.lostSteps());
    if (planned && draining) {
      double pauseMs = (fx.nowNs() - ended.heardNs()) / 1e6;
      fx.note(
          new Observation(
              "group.changed",
              "%s: generation %s trains with %d workers after %.0f ms"
                  .formatted(ended.cause().text(), group.generation(), group.worldSize(), pauseMs),
              Map.of("generation", group.generation().number(), "pauseMs", pauseMs)));
    } else if (planned && wished) {
      fx.note(
          "group.changed",
          "generation %s trains with %d workers; %s"
              .formatted(group.generation(), group.worldSize(), ended.cause().text()));
    } else if (planned) {
      fx.note(
          "group.grown",
          "the group grew to %d workers in %.0f ms; generation %s trains"
              .formatted(
                  group.worldSize(), (fx.nowNs() - ended.heardNs()) / 1e6, group.generation()));
    } else if (asWhole) {
      restarted(ended, group.generation(), fx);
    } else {
      var recovery = ended.report(group.generation(), evidence.behind(ended.revoked));
      add(recovery, text(recovery), fields(recovery, ended), fx);
    }
  }

  /**
   * Records a restart. If the script has reported steps before, the recovery lasts until it reports
   * the next one.
   */
  private void restarted(RecoveryClock restart, Generation generation, Effects<JobEvent> fx) {
    restart.restarted(generation);
    var recovery = restart.reportRestart(evidence.behind(restart.revoked));
    var text = "restarted the script after %d ms; ".formatted(Math.round(recovery.totalMs()));
    if (restart.reachedBefore() > 0 && !restart.grows) {
      clock = restart;
      // Ranks that outlive the failed rank may make further steps, which only they can count.
      text += "it had reached step %d when it last reported".formatted(restart.reachedBefore());
      fx.note(new Observation("recovery.restarted", text, fields(recovery, restart)));
    } else {
      text += "when it trains again, and how many steps it redoes, is not known";
      add(recovery, text, fields(recovery, restart), fx);
    }
  }

  /** A script that is restarted as a whole has made its first step, which has this number. */
  public void scriptStepped(long step, Effects<JobEvent> fx) {
    if (clock == null || clock.restarted() == null) {
      return;
    }
    var recovery = clock.reportFirstStep(step, fx.nowNs(), evidence.behind(clock.revoked));
    var fields = fields(recovery, clock);
    fields.put("scriptStep", step);
    clock = null;
    add(recovery, text(recovery), fields, fx);
  }

  private void add(
      Recovery recovery, String text, Map<String, Object> fields, Effects<JobEvent> fx) {
    done.add(recovery);
    fx.note(new Observation("recovery.done", text, fields));
  }

  private static String text(Recovery r) {
    return String.format(
        Locale.ROOT,
        "recovered in %.0f ms, %s: detect %.1f, decide %.1f, revoke %.1f, regroup %.1f, state %.1f,"
            + " first step %.1f ms; generation %d trains",
        r.totalMs(),
        how(r.kind()),
        r.detectMs(),
        r.decideMs(),
        r.revokeMs(),
        r.regroupMs(),
        r.stateMs(),
        r.firstStepMs(),
        r.generation());
  }

  private static String how(Recovery.Kind kind) {
    return switch (kind) {
      case SPARE -> "a warm spare took over";
      case COLD -> "a new process took over";
      case SHRINK -> "the group shrank";
      case REBUILD -> "the same workers continued";
      case RESTART -> "no worker held the newest state";
    };
  }

  private static Map<String, Object> fields(Recovery r, RecoveryClock clock) {
    var fields = new LinkedHashMap<String, Object>();
    fields.put("generation", r.generation());
    fields.put("revoked", clock.revoked.number());
    fields.put("cause", r.cause());
    fields.put("kind", r.kind().name());
    fields.put("totalMs", r.totalMs());
    fields.put("detectMs", r.detectMs());
    fields.put("decideMs", r.decideMs());
    fields.put("revokeMs", r.revokeMs());
    fields.put("regroupMs", r.regroupMs());
    fields.put("stateMs", r.stateMs());
    if (Double.isFinite(r.firstStepMs())) {
      fields.put("firstStepMs", r.firstStepMs());
    }
    fields.put("stepsRedone", r.stepsRedone());
    if (clock.cause().worker() != null) {
      fields.put("worker", clock.cause().worker().toString());
    }
    return fields;
  }
}
