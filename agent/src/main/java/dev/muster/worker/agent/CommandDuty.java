package dev.muster.worker.agent;

import dev.muster.protocol.Generation;
import dev.muster.protocol.Member;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.local.ToWorker;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * Follows the ranks of an unmanaged command that report their steps ({@code muster.step} in
 * Python). Once all ranks of this host have reported one, their steps are shown and hangs are
 * detected. Ranks that report none are left alone. {@link CheckpointDuty} handles the snapshots of
 * all ranks from their launch on.
 */
final class CommandDuty {
  private final NodeId node;
  private final MasterLink link;
  private final Crew crew;
  private final HangWatch hangs;
  private final FaultDuty faults;
  private final CheckpointDuty checkpoints;
  private Generation launched = Generation.NONE; // the newest whose local ranks were all ordered
  private Generation counted = Generation.NONE; // whose snapshots are being listed
  private ToWorker.SaveEvery interval; // of the launched ranks; null: the master has set none
  private LocalGroup group; // null: not all ranks tell their steps
  private boolean halted;

  /**
   * Begins with no ranks.
   *
   * @param faults arms those of the job
   */
  CommandDuty(
      NodeId node,
      MasterLink link,
      Crew crew,
      HangWatch hangs,
      FaultDuty faults,
      CheckpointDuty checkpoints) {
    this.node = node;
    this.checkpoints = checkpoints;
    this.faults = faults;
    this.link = link;
    this.crew = crew;
    this.hangs = hangs;
  }

  /** The master has ordered a rank. */
  void launched(ToAgent.Place place) {
    var ranks = ranks(place.generation());
    if (launched.isBefore(place.generation()) && ranks.size() == place.localWorldSize()) {
      launched = place.generation();
      interval = null;
      checkpoints.entered(groupOf(place, ranks));
    }
  }

  private List<LocalWorker> ranks(Generation generation) {
    return crew.all().stream()
        .filter(w -> w.place() != null && w.place().generation().equals(generation))
        .sorted(Comparator.comparing(w -> w.place().rank()))
        .toList();
  }

  void saveEvery(ToAgent.SaveEvery order, Effects<AgentEvent> fx) {
    if (order.generation().equals(launched)) {
      interval = new ToWorker.SaveEvery(launched.number(), order.steps());
      ranks(launched).forEach(rank -> tellInterval(rank, fx));
    }
  }

  /** A rank connects long after its launch, if at all. */
  void tellInterval(LocalWorker rank, Effects<AgentEvent> fx) {
    if (interval != null && rank.connected() && Crew.generationOf(rank).equals(launched)) {
      fx.perform(new AgentAction.Tell(rank.id(), interval));
    }
  }

  /** A rank cannot load its state, and is about to exit. */
  void restoreFailed(FromWorker.RestoreFailed failed, Effects<AgentEvent> fx) {
    if (failed.generation() == launched.number()) {
      link.tell(new ToMaster.RestoreFailed(node, launched, node, failed.problem()), fx);
    }
  }

  /** It has told its first step. */
  void ready(LocalWorker told, Effects<AgentEvent> fx) {
    crew.update(told.id(), w -> w.withReady(""));
    var ranks = ranks(told.place().generation());
    if (ranks.size() == told.place().localWorldSize()
        && ranks.stream().allMatch(LocalWorker::ready)) {
      group = groupOf(told.place(), ranks);
      hangs.begin(link.terms().job(), fx);
      faults.arm(group, fx);
      repeatFirstStep(fx);
    }
  }

  /** A reload waits for the first step of its ranks, and a new master may not have heard of it. */
  void repeatFirstStep(Effects<AgentEvent> fx) {
    if (group != null && crew.isReloaded()) {
      link.tell(new ToMaster.Reached(node, group.generation(), ToMaster.Milestone.STEPPED, 0), fx);
    }
  }

  private static LocalGroup groupOf(ToAgent.Place place, List<LocalWorker> ranks) {
    return new LocalGroup(
        place.generation(),
        place.worldSize(),
        place.groupWorldSize(),
        place.groupRank(),
        GroupStart.FRESH,
        ranks.stream().map(w -> new Member(w.id(), w.place().rank())).toList(),
        Map.of(),
        LocalGroup.Status.ACTIVE,
        -1,
        List.of(),
        false);
  }

  /** Handles a rank's exit. Its peers then wait for it, which must not count as a hang. */
  void ended(LocalWorker worker, Effects<AgentEvent> fx) {
    if (group != null && group.member(worker.id()).isPresent()) {
      group = null;
      hangs.end(fx);
    }
    if (worker.place() != null
        && worker.place().generation().equals(launched)
        && ranks(launched).isEmpty()) {
      checkpoints.ended();
      if (checkpoints.isPaced()) {
        counted = launched;
        fx.perform(new AgentAction.Look(Reading.Purpose.SNAPSHOTS, List.of()));
      }
    }
  }

  /** Tells the master what the ranks have left in this node's memory. */
  void counted(List<ToMaster.Snapshot> snapshots, Effects<AgentEvent> fx) {
    link.tell(new ToMaster.Revoked(node, counted, List.of(), snapshots, false), fx);
  }

  /**
   * The ranks are about to be asked to end, and all of them live: they may agree on a last step.
   */
  void halt(ToAgent.Halt order, Effects<AgentEvent> fx) {
    if (order.generation().equals(launched)) {
      checkpoints.ended(); // the ranks bring their last step to storage themselves
    }
    var halt = new ToWorker.Halt(order.generation().number());
    for (var rank : crew.all()) {
      if (rank.connected() && Crew.generationOf(rank).equals(order.generation())) {
        halted = true;
        fx.perform(new AgentAction.Tell(rank.id(), halt));
      }
    }
  }

  /** Whether ranks have been told to halt. They agree through the store. */
  boolean halted() {
    return halted;
  }

  Optional<LocalGroup> group() {
    return Optional.ofNullable(group);
  }
}
