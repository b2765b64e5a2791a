package dev.muster.simulator.cluster;

import dev.muster.master.job.state.JobAction;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.supply.ReplacementPolicy;
import dev.muster.master.supply.SchedulerListing;
import dev.muster.master.supply.SchedulerListing.State;
import dev.muster.master.supply.SchedulerOrder;
import dev.muster.simulator.World;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Set;

/**
 * A scheduler with a queue. A request gets a free node after the queue's waiting time. A repaired
 * node is free again, and counts as sound whatever it was excluded for.
 */
public final class SimulatedScheduler {
  private static final long ANSWER_NS = 200_000_000;
  private static final long GRACE_NS = 10_000_000_000L;

  /**
   * A drill's settings for the scheduler.
   *
   * @param cap most requests at a time; 0: there is no scheduler
   * @param waitNs the time from a request to its node
   * @param spareWaitNs the time from the release of a held request to its node
   */
  public record Queue(int cap, int spares, long waitNs, long spareWaitNs) {}

  private static final class Request {
    State state = State.HELD;
    boolean isDue;
    SimulatedNode node;
  }

  private final World world;
  private final Cluster cluster;
  private final Queue queue;
  private final int size;
  private final ArrayDeque<SimulatedNode> free = new ArrayDeque<>();
  private final Set<SimulatedNode> allocated = new HashSet<>(); // only looked up
  private final Map<String, Request> requests = new LinkedHashMap<>();
  private int submitted;

  SimulatedScheduler(World world, Cluster cluster, Queue queue, int size) {
    this.world = world;
    this.cluster = cluster;
    this.queue = queue;
    this.size = size;
    allocated.addAll(cluster.nodes().subList(0, size));
    free.addAll(cluster.nodes().subList(size, cluster.size()));
  }

  boolean has(SimulatedNode node) {
    return allocated.contains(node);
  }

  /** Returns the first event of each new leader. */
  public JobEvent ready() {
    var policy = new ReplacementPolicy(queue.cap, queue.spares, GRACE_NS);
    return new JobEvent.SchedulerReady(policy, false);
  }

  /** The answer goes to whichever master leads by then. */
  public void ask(JobAction.AskScheduler question) {
    world.after(
        ANSWER_NS,
        () -> {
          var outcomes = new ArrayList<SchedulerOrder.Outcome>();
          question
              .orders()
              .forEach(it -> outcomes.add(new SchedulerOrder.Outcome(it, obey(it), "")));
          cluster
              .master()
              .ask(new JobEvent.SchedulerAnswered(question.number(), outcomes, list(), ""));
        });
  }

  private SchedulerListing list() {
    var listed = new ArrayList<SchedulerListing.Request>();
    requests.forEach((id, request) -> {
      var node = request.node == null ? "" : request.node.id().name();
      listed.add(new SchedulerListing.Request(id, request.state, node, true));
    });
    return new SchedulerListing(size, Set.of(), "", listed, Set.of());
  }

  private String obey(SchedulerOrder order) {
    switch (order) {
      case SchedulerOrder.Submit submit -> {
        var id = "job " + ++submitted;
        requests.put(id, new Request());
        if (!submit.isHeld()) {
          enqueue(requests.get(id), queue.waitNs);
        }
        return id;
      }
      case SchedulerOrder.Release release -> enqueue(requests.get(release.id()), queue.spareWaitNs);
      case SchedulerOrder.Cancel cancel -> cancel(requests.remove(cancel.id()));
      case SchedulerOrder.KeepOff _, SchedulerOrder.GiveBack _ -> {} // away until repaired
    }
    return "";
  }

  private void enqueue(Request request, long waitNs) {
    request.state = State.QUEUED;
    world.after(
        waitNs,
        () -> {
          request.isDue = true;
          deliver();
        });
  }

  private void deliver() {
    for (var request : requests.values()) {
      if (request.state == State.QUEUED && request.isDue && !free.isEmpty()) {
        request.state = State.RUNNING;
        request.node = free.removeFirst();
        allocated.add(request.node);
        request.node.boot();
      }
    }
  }

  private void cancel(Request request) {
    if (request != null && request.node != null && request.node.up()) {
      cluster.machines().maintain(request.node.index(), cluster.config().job().stopWithinNs());
    }
  }

  void repaired(SimulatedNode node) {
    if (allocated.remove(node)) {
      node.down();
      requests.values().removeIf(request -> request.node == node);
      free.addLast(node);
      deliver();
    }
  }
}
