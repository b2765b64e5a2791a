package dev.muster.worker.agent;

import dev.muster.protocol.Generation;
import dev.muster.protocol.Member;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.message.ToMaster;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Members that leave a group which they made themselves, such as one of PyTorch: only they know
 * which step they hold, so the group is over here once each has reported its step or is gone. A
 * member that neither leaves nor makes progress in the time after which it would count as hung is
 * reported and killed: it may wait for its GPU, or for a peer in a call that nothing can end.
 */
final class Leavers {
  private final MasterLink link;
  private final Crew crew;
  private final Set<WorkerId> left = new HashSet<>();
  private final Map<WorkerId, Reading> newest = new HashMap<>();
  private final Map<WorkerId, Long> progressedNs = new HashMap<>();
  private long asked = Long.MAX_VALUE; // newest step that members elsewhere may hold
  private List<Member> awaited = List.of();
  private Generation generation = Generation.NONE;
  private long patienceNs;
  private long beganNs;

  Leavers(MasterLink link, Crew crew) {
    this.link = link;
    this.crew = crew;
  }

  void begin(LocalGroup ended, long patience, Effects<AgentEvent> fx) {
    left.clear();
    newest.clear();
    progressedNs.clear();
    asked = Long.MAX_VALUE;
    awaited = ended.members();
    generation = ended.generation();
    patienceNs = patience;
    beganNs = fx.nowNs();
    arm(patienceNs, fx);
  }

  private static void arm(long delayNs, Effects<AgentEvent> fx) {
    var due = new AgentEvent.Due(AgentEvent.Timer.LEFT);
    fx.timer(due.key(), delayNs, due);
  }

  /** Takes a heartbeat's readings, and returns whether a member has yet to leave. */
  boolean looked(List<Reading> readings, long nowNs) {
    var late = late();
    for (var reading : readings) {
      var before = late.contains(reading.worker()) ? newest.put(reading.worker(), reading) : null;
      if (before != null && before.progress() != reading.progress()) {
        progressedNs.put(reading.worker(), nowNs);
      }
    }
    return !late.isEmpty();
  }

  /** The group has ended before its members were told of it, so no step was made anywhere. */
  void noneEntered() {
    left.clear();
    asked = -1;
    awaited = List.of();
  }

  /** Stops waiting when another group begins; the master ends the members left out of it. */
  void forget(Effects<AgentEvent> fx) {
    awaited = List.of();
    fx.cancel(AgentEvent.Timer.LEFT.name());
  }

  void left(WorkerId worker, FromWorker.Left message) {
    if (left.add(worker)) {
      crew.update(worker, w -> w.holding(message.appliedStep()));
      if (message.askedStep() != null) {
        asked = Math.min(asked, message.askedStep());
      }
    }
  }

  /**
   * Whether members on other nodes may hold a later step, because no member here rules that out.
   */
  boolean inDoubt(long step) {
    return asked > step;
  }

  /** Whether all workers have left the group. */
  boolean allLeft(Effects<AgentEvent> fx) {
    boolean all = late().isEmpty();
    if (all) {
      fx.cancel(AgentEvent.Timer.LEFT.name());
    }
    return all;
  }

  void due(Effects<AgentEvent> fx) {
    watched()
        .filter(worker -> stalledNs(worker, fx) >= patienceNs)
        .forEach(worker -> kill(worker, fx));
    watched()
        .mapToLong(worker -> patienceNs - stalledNs(worker, fx))
        .min()
        .ifPresent(leftNs -> arm(leftNs, fx));
  }

  /** A script that ends in its own way has its grace period instead. */
  private Stream<WorkerId> watched() {
    return late().stream().filter(worker -> !crew.isEndingItself(worker));
  }

  private long stalledNs(WorkerId worker, Effects<AgentEvent> fx) {
    return fx.nowNs() - progressedNs.getOrDefault(worker, beganNs);
  }

  private void kill(WorkerId worker, Effects<AgentEvent> fx) {
    String reason = "does not leave its group";
    var seen = newest.get(worker);
    if (seen != null) {
      link.tell(
          new ToMaster.WorkerHung(
              worker,
              generation,
              seen.appliedStep(),
              stalledNs(worker, fx),
              "it " + reason + ", which has ended"),
          fx);
    }
    crew.kill(worker, 0, reason, fx);
  }

  private List<WorkerId> late() {
    return awaited.stream()
        .map(Member::worker)
        .filter(worker -> !left.contains(worker))
        .filter(worker -> crew.find(worker).filter(LocalWorker::usable).isPresent())
        .toList();
  }
}
