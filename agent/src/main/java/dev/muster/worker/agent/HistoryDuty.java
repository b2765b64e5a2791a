package dev.muster.worker.agent;

import dev.muster.protocol.Generation;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.message.NodeHistory;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.MasterAddresses;
import java.util.List;

/**
 * Keeps the {@link NodeHistory} of a named run, from which the masters of a new round learn what
 * their predecessors decided. In other runs, no group is remembered.
 */
final class HistoryDuty {
  private final CurrentGroup current;

  private long round; // of the masters that the link leads to; 0 unless the run is a named one
  private long groupRound; // of the masters that formed the remembered group
  private int nextWorker;
  private ToAgent.Form form;
  private int saveEvery;
  private List<Integer> parts = List.of();
  private boolean sharded;
  private String unit = "";

  HistoryDuty(CurrentGroup current) {
    this.current = current;
  }

  void roundKnown(long knownRound) {
    round = Math.max(round, knownRound);
  }

  /** Returns whether a welcome comes from a master whose round is over. */
  boolean isSuperseded(ToAgent.Welcome welcome) {
    return round > 0 && welcome.masterIncarnation() < MasterAddresses.incarnation(round, 0);
  }

  /** Records that all worker numbers below the given number are taken on this node. */
  void numbersUsed(int below) {
    nextWorker = Math.max(nextWorker, below);
  }

  /** Notes a command after the agent has handled it. */
  void obeyed(ToAgent order) {
    if (round == 0) {
      return;
    }
    switch (order) {
      case ToAgent.Form next when isNew(next.group().generation()) -> {
        form = next;
        groupRound = round;
        saveEvery = next.saveEvery();
        parts = List.of();
      }
      case ToAgent.SaveEvery told when isRemembered(told.generation()) -> saveEvery = told.steps();
      case ToAgent.Launch launch -> numbersUsed(launch.worker().number() + 1);
      default -> {}
    }
  }

  private boolean isNew(Generation generation) {
    return current.get().generation().equals(generation) && !isRemembered(generation);
  }

  private boolean isRemembered(Generation generation) {
    return form != null && form.group().generation().equals(generation);
  }

  void said(FromWorker message) {
    if (message instanceof FromWorker.Ready ready && !ready.unit().isEmpty()) {
      unit = ready.unit();
      sharded = ready.sharded();
    } else if (message instanceof FromWorker.Parts told
        && isRemembered(new Generation(told.generation()))) {
      parts = told.byRank();
    }
  }

  /** Returns the history for the registration; null unless the run is a named one. */
  NodeHistory report() {
    if (round == 0) {
      return null;
    }
    boolean earlier = groupRound < round;
    var group = current.get();
    return new NodeHistory(
        nextWorker,
        earlier ? form : null,
        !group.members().isEmpty() && group.allPassed(ToMaster.Milestone.STEPPED),
        saveEvery,
        earlier ? parts : List.of(),
        sharded,
        unit);
  }
}
