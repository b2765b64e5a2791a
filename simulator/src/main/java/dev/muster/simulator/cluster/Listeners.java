package dev.muster.simulator.cluster;

import dev.muster.master.account.FleetListener;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Observation;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.Result;
import dev.muster.simulator.checkpoint.Part;
import dev.muster.simulator.checkpoint.SharedStorage;
import dev.muster.simulator.checkpoint.StateId;
import java.util.Arrays;
import java.util.List;

/** Several listeners, told in order. */
public final class Listeners implements ClusterListener {
  private static final ClassValue<Boolean> ENTERED = overrides("entered");
  private static final ClassValue<Boolean> REVOKED = overrides("revoked");

  private final List<ClusterListener> all;

  // Every node enters and revokes every group, and few listeners care. The others are not called.
  private final ClusterListener[] ofEntered;
  private final ClusterListener[] ofRevoked;

  /** Tells these listeners. */
  public Listeners(List<ClusterListener> all) {
    this.all = List.copyOf(all);
    this.ofEntered = overriding(ENTERED);
    this.ofRevoked = overriding(REVOKED);
  }

  private ClusterListener[] overriding(ClassValue<Boolean> method) {
    return all.stream().filter(one -> method.get(one.getClass())).toArray(ClusterListener[]::new);
  }

  /** Whether a class has a method of this name other than the empty default. */
  private static ClassValue<Boolean> overrides(String name) {
    return new ClassValue<>() {
      @Override
      protected Boolean computeValue(Class<?> type) {
        return Arrays.stream(type.getMethods())
            .anyMatch(its ->
                its.getName().equals(name) && its.getDeclaringClass() != FleetListener.class);
      }
    };
  }

  @Override
  public void hostUp(long nowNs, int node) {
    all.forEach(one -> one.hostUp(nowNs, node));
  }

  @Override
  public void hostDown(long nowNs, int node) {
    all.forEach(one -> one.hostDown(nowNs, node));
  }

  @Override
  public void launched(long nowNs, int node) {
    all.forEach(one -> one.launched(nowNs, node));
  }

  @Override
  public void ready(long nowNs, int node) {
    all.forEach(one -> one.ready(nowNs, node));
  }

  @Override
  public void entered(
      long nowNs, int node, int workers, long from, long to, boolean held, boolean holdState) {
    for (var one : ofEntered) {
      one.entered(nowNs, node, workers, from, to, held, holdState);
    }
  }

  @Override
  public void hung(long nowNs, int node, long generation, boolean held) {
    all.forEach(one -> one.hung(nowNs, node, generation, held));
  }

  @Override
  public void hangs(long nowNs, WorkerId worker, boolean still) {
    all.forEach(one -> one.hangs(nowNs, worker, still));
  }

  @Override
  public void reachable(long nowNs, int node, boolean now) {
    all.forEach(one -> one.reachable(nowNs, node, now));
  }

  @Override
  public void unleased(long nowNs, int node, String order) {
    all.forEach(one -> one.unleased(nowNs, node, order));
  }

  @Override
  public void ended(long nowNs, int node, long condition, boolean held) {
    all.forEach(one -> one.ended(nowNs, node, condition, held));
  }

  @Override
  public void leads(long nowNs, int master, long term, List<byte[]> entries) {
    all.forEach(one -> one.leads(nowNs, master, term, entries));
  }

  @Override
  public void journalled(long nowNs, long term, byte[] entry, boolean begins) {
    all.forEach(one -> one.journalled(nowNs, term, entry, begins));
  }

  @Override
  public void orders(long nowNs, long term) {
    all.forEach(one -> one.orders(nowNs, term));
  }

  @Override
  public void ordered(long nowNs, int node, long term, ToAgent order) {
    all.forEach(one -> one.ordered(nowNs, node, term, order));
  }

  @Override
  public void opened(long nowNs, ToAgent.Form form) {
    all.forEach(one -> one.opened(nowNs, form));
  }

  @Override
  public void complete(long nowNs, long generation) {
    all.forEach(one -> one.complete(nowNs, generation));
  }

  @Override
  public void trains(long nowNs, long generation, long startStep) {
    all.forEach(one -> one.trains(nowNs, generation, startStep));
  }

  @Override
  public void stopped(long nowNs, long generation, Trained trained) {
    all.forEach(one -> one.stopped(nowNs, generation, trained));
  }

  @Override
  public void inDoubt(long nowNs, int node, long generation, int workers) {
    all.forEach(one -> one.inDoubt(nowNs, node, generation, workers));
  }

  @Override
  public void revoked(long nowNs, int node, long generation) {
    for (var one : ofRevoked) {
      one.revoked(nowNs, node, generation);
    }
  }

  @Override
  public void struck(long nowNs, List<Integer> nodes, String text) {
    all.forEach(one -> one.struck(nowNs, nodes, text));
  }

  @Override
  public void master(long nowNs, boolean up) {
    all.forEach(one -> one.master(nowNs, up));
  }

  @Override
  public void noted(long nowNs, Observation observation) {
    all.forEach(one -> one.noted(nowNs, observation));
  }

  @Override
  public void finished(long nowNs, Result result) {
    all.forEach(one -> one.finished(nowNs, result));
  }

  @Override
  public void restored(long nowNs, ToAgent.Form form, List<List<Part>> byRank) {
    all.forEach(one -> one.restored(nowNs, form, byRank));
  }

  @Override
  public void counted(long nowNs, int node, List<ToMaster.Snapshot> snapshots) {
    all.forEach(one -> one.counted(nowNs, node, snapshots));
  }

  @Override
  public void resumed(
      long nowNs, long generation, long startStep, List<StateId> sound, List<StateId> stored) {
    all.forEach(one -> one.resumed(nowNs, generation, startStep, sound, stored));
  }

  @Override
  public void deleted(
      long nowNs, SharedStorage.Checkpoint gone, List<SharedStorage.Checkpoint> left) {
    all.forEach(one -> one.deleted(nowNs, gone, left));
  }

  @Override
  public void checkpointed(long nowNs, SharedStorage.Checkpoint checkpoint) {
    all.forEach(one -> one.checkpointed(nowNs, checkpoint));
  }
}
