package dev.muster.simulator.cluster;

import dev.muster.protocol.Exit;
import dev.muster.protocol.Member;
import dev.muster.protocol.WorkerId;
import dev.muster.simulator.World;
import java.util.List;
import java.util.stream.Stream;

/** What the world does to workers. Where there are several, one is chosen by {@code draw}. */
public final class WorkerFaults {
  private static final int NEVER_RESTART = 93;

  private final World world;
  private final Cluster cluster;

  WorkerFaults(World world, Cluster cluster) {
    this.world = world;
    this.cluster = cluster;
  }

  /** SIGKILL of one worker of a node; false when there is none. */
  public boolean crash(int node, long draw) {
    var workers = cluster.node(node).processes().all();
    if (workers.isEmpty()) {
      return false;
    }
    kill(drawn(workers, draw).id);
    return true;
  }

  private void kill(WorkerId worker) {
    var node = cluster.node(worker.node());
    node.calm().tellOfWorkers();
    node.processes().end(worker, Exit.signal(9));
  }

  private static <T> T drawn(List<T> of, long draw) {
    return of.get((int) Math.floorMod(draw, (long) of.size()));
  }

  /** SIGKILL of one member of the newest group, wherever it is; false when none is alive. */
  public boolean crashMember(long draw) {
    return cluster
        .groups()
        .newest()
        .map(group -> crashOneOf(group.form().group().members(), draw))
        .orElse(false);
  }

  /** SIGKILL of one member of the newest group on this node; false when none is alive. */
  public boolean crashMember(int node, long draw) {
    return cluster
        .groups()
        .newest()
        .map(group -> crashOneOf(group.form().group().on(cluster.id(node)), draw))
        .orElse(false);
  }

  /** The drawn one, or the next that is alive. */
  private boolean crashOneOf(List<Member> members, long draw) {
    for (int i = 0; i < members.size(); i++) {
      var worker = drawn(members, draw + i).worker();
      var node = cluster.node(worker.node());
      if (node.up() && node.processes().find(worker) != null) {
        kill(worker);
        return true;
      }
    }
    return false;
  }

  /**
   * The trainer of a member throws, and asks never to be restarted: the job fails. False when there
   * is none.
   */
  public boolean failTrainer(long draw) {
    var members = cluster.nodes().stream().flatMap(this::training).toList();
    if (members.isEmpty()) {
      return false;
    }
    var worker = drawn(members, draw).id;
    cluster.node(worker.node()).processes().end(worker, Exit.code(NEVER_RESTART));
    return true;
  }

  private Stream<SimulatedWorker> training(SimulatedNode node) {
    return node.up()
        ? node.processes().all().stream()
            .filter(worker -> worker.group != null && worker.group.trains(world.nowNs()))
        : Stream.empty();
  }

  /** A member stops stepping without ending; false when the node has none. */
  public boolean hang(int node, long draw) {
    var target = cluster.node(node);
    var members = training(target).toList();
    if (members.isEmpty()) {
      return false;
    }
    target.hang(drawn(members, draw));
    return true;
  }

  /** SIGKILL of all workers of a node that are in no group; false when there is none. */
  public boolean crashSpares(int node) {
    var processes = cluster.node(node).processes();
    var spares = processes.all().stream().filter(worker -> worker.group == null).toList();
    spares.forEach(worker -> processes.end(worker.id, Exit.signal(9)));
    return !spares.isEmpty();
  }

  /** No process can be started on the node for a while. */
  public boolean refuseLaunch(int node, long forNs) {
    var target = cluster.node(node);
    target.refuseLaunch(true);
    world.after(forNs, () -> target.refuseLaunch(false));
    return target.up();
  }

  /** A process takes {@code factor} times as long to be ready on the node for a while. */
  public boolean slowStart(int node, double factor, long forNs) {
    var target = cluster.node(node);
    target.startFactor(factor);
    world.after(forNs, () -> target.startFactor(1));
    return target.up();
  }
}
