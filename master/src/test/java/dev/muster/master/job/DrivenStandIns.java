package dev.muster.master.job;

import dev.muster.protocol.Exit;
import dev.muster.protocol.Generation;
import dev.muster.protocol.Member;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.message.Message;
import dev.muster.protocol.message.Retirement;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.BiConsumer;

/**
 * Answers for the stand-ins of a {@link DrivenJob} as their agents do. The test ends their
 * processes.
 */
final class DrivenStandIns {
  private final BiConsumer<NodeId, ToMaster> tell;
  private final List<WorkerId> started;
  private final List<WorkerId> signalled;
  private final Set<WorkerId> idle = new TreeSet<>(); // without a process
  private final Set<WorkerId> running = new TreeSet<>();
  private final Map<NodeId, ToAgent.Form> forms = new TreeMap<>();
  private final Map<NodeId, List<ToMaster.Snapshot>> snapshots = new TreeMap<>();

  /**
   * Creates the stand-ins of all nodes.
   *
   * @param started gets each worker whose process starts
   * @param signalled gets each worker whose process is asked to end
   */
  DrivenStandIns(
      BiConsumer<NodeId, ToMaster> tell, List<WorkerId> started, List<WorkerId> signalled) {
    this.tell = tell;
    this.started = started;
    this.signalled = signalled;
  }

  /** The node runs its members of this group already. */
  void runs(NodeId node, ToAgent.Form form) {
    forms.put(node, form);
    members(node).forEach(idle::remove);
    running.addAll(members(node));
  }

  /** The agent has only these workers left. */
  void registers(NodeId node, List<ToMaster.WorkerReport> workers) {
    var left = workers.stream().map(ToMaster.WorkerReport::worker).toList();
    running.removeIf(worker -> worker.node().equals(node) && !left.contains(worker));
  }

  void beats(NodeId node) {
    if (members(node).stream().anyMatch(w -> running.contains(w) && signalled.contains(w))) {
      tell.accept(node, new ToMaster.Progressing(node, generation(node), ""));
    }
  }

  void obeys(NodeId node, Message order) {
    switch (order) {
      case ToAgent.Launch(var worker, _) -> {
        idle.add(worker);
        tell.accept(node, new ToMaster.WorkerReady(worker, 0, "", false, ""));
      }
      case ToAgent.Form form -> {
        if (!form.equals(forms.get(node))) {
          runs(node, form);
          started.addAll(members(node));
        }
        for (var milestone : ToMaster.Milestone.values()) {
          tell.accept(node, new ToMaster.Reached(node, generation(node), milestone, 0));
        }
      }
      case ToAgent.Halt halt when halt.regroups() -> signal(node);
      case ToAgent.Revoke(var generation, _) when generation.equals(generation(node)) -> end(node);
      case ToAgent.Revoke(var generation, _) ->
          tell.accept(node, new ToMaster.Revoked(node, generation, List.of()));
      case ToAgent.Kill kill -> dismiss(List.of(kill.worker()));
      case ToAgent.Reload reload -> dismiss(reload.outdated());
      case ToAgent.Shutdown _ -> dismiss(idle.stream().filter(w -> w.node().equals(node)).toList());
      default -> {}
    }
  }

  /** Takes what the test says of a node, and reports it as the agent would. */
  void says(NodeId node, ToMaster message) {
    if (!(message instanceof ToMaster.WorkerExited exited && running.remove(exited.worker()))) {
      if (message instanceof ToMaster.Revoked told) {
        snapshots.put(node, told.snapshots());
      }
      tell.accept(node, message);
      return;
    }
    var worker = exited.worker();
    boolean wasAsked = signalled.contains(worker);
    if (!wasAsked && exited.exit().success()) {
      idle.add(worker);
      tell.accept(
          node,
          new ToMaster.WorkerFinished(
              worker, generation(node), exited.appliedStep(), Double.NaN, "", List.of()));
      return;
    }
    boolean obeys = wasAsked && (exited.exit().success() || exited.exit().terminated());
    tell.accept(node, obeys ? retired(worker, exited.exit(), exited.appliedStep()) : exited);
    end(node);
  }

  private ToMaster.WorkerExited retired(WorkerId worker, Exit exit, long step) {
    return new ToMaster.WorkerExited(
        worker, generation(worker.node()), exit, step, 0, Retirement.tagged("as asked"));
  }

  private void dismiss(List<WorkerId> workers) {
    workers.stream()
        .filter(idle::remove)
        .forEach(w -> tell.accept(w.node(), retired(w, Exit.signal(15), 0)));
  }

  private void signal(NodeId node) {
    members(node).stream()
        .filter(w -> running.contains(w) && !signalled.contains(w))
        .forEach(signalled::add);
  }

  private void end(NodeId node) {
    signal(node);
    dismiss(members(node));
    if (members(node).stream().noneMatch(running::contains)) {
      var held = snapshots.getOrDefault(node, List.of());
      tell.accept(node, new ToMaster.Revoked(node, generation(node), List.of(), held, false));
    }
  }

  private Generation generation(NodeId node) {
    return forms.containsKey(node) ? forms.get(node).group().generation() : Generation.NONE;
  }

  private List<WorkerId> members(NodeId node) {
    return forms.containsKey(node)
        ? forms.get(node).group().on(node).stream().map(Member::worker).toList()
        : List.of();
  }
}
