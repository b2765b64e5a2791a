package dev.muster.master.supply;

import dev.muster.master.supply.NodeDemand.Absence;
import dev.muster.master.supply.NodeDemand.Stage;
import dev.muster.master.supply.SchedulerListing.Request;
import dev.muster.master.supply.SchedulerListing.State;
import dev.muster.master.supply.SchedulerOrder.Outcome;
import dev.muster.protocol.core.Observation;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Consumer;

/**
 * Compares the sound nodes of a run with the requests that its scheduler holds, and orders the
 * difference.
 *
 * <pre>
 *   a node is missing for the grace period        a held spare is released, or a request made
 *   the scheduler refuses, or delivers nothing    the next attempt waits twice as long
 *   a request waits at a quota                    a faulty node is to leave first
 *   more nodes are there or coming than wanted    requests are cancelled, queued requests first
 *   a node has left the run                       its request is cancelled, or it is given back
 * </pre>
 */
public final class NodeRequests {
  private static final long SECOND = 1_000_000_000L;
  static final long START_NS = 300 * SECOND; // for the nodes of a run's first start
  static final long JOIN_NS = 600 * SECOND; // for a node that the scheduler has started
  static final long SURPLUS_NS = 60 * SECOND; // until a running surplus node is given up
  static final long BACK_OFF_NS_MIN = 30 * SECOND;
  static final long BACK_OFF_NS_MAX = 1800 * SECOND;
  private static final long NEVER = Long.MAX_VALUE;

  private final ReplacementPolicy policy;
  private final Consumer<Observation> notes;
  private final Set<String> keptOff = new TreeSet<>();
  private final Set<String> givenBack = new HashSet<>();
  private final Set<String> said = new HashSet<>();
  private final Set<String> awaited = new TreeSet<>(); // requests whose node has not joined
  private final Map<String, Long> runningSinceNs = new HashMap<>(); // by awaited request
  private long missingSinceNs = NEVER;
  private long surplusSinceNs = NEVER;
  private long notBeforeNs = Long.MIN_VALUE;
  private long backOffNs = BACK_OFF_NS_MIN;
  private boolean isSettled;
  private List<String> inTheWay = List.of();

  /** Creates the requests of one run, of which none is known yet. */
  public NodeRequests(ReplacementPolicy policy, Consumer<Observation> notes) {
    this.policy = policy;
    this.notes = notes;
  }

  /** Returns false if the last decision waits for the scheduler or for time to pass. */
  public boolean isSettled() {
    return isSettled;
  }

  /** Returns whether the last decision found a node missing that is not requested yet. */
  public boolean isUrgent(long nowNs) {
    return missingSinceNs != NEVER && nowNs >= notBeforeNs && nowNs - missingSinceNs < START_NS;
  }

  /**
   * Returns the faulty nodes that, by the last decision, use up the quota for which a request
   * waits.
   */
  public List<String> inTheWay() {
    return inTheWay;
  }

  /** The listing must be newer than all earlier orders. */
  public List<SchedulerOrder> decide(NodeDemand demand, SchedulerListing listing, long nowNs) {
    var orders = new ArrayList<SchedulerOrder>();
    var requests = new ArrayList<>(listing.requests());
    isSettled = true;
    inTheWay = List.of();
    if (demand.stage() == Stage.ENDING || listing.size() == 0) {
      requests.removeIf(request -> request.state() == State.RUNNING);
      requests.reversed().forEach(request -> cancel(request, "the run is ending", orders));
      missingSinceNs = NEVER;
      return orders;
    }
    follow(demand, requests, nowNs);
    dropUseless(demand, requests, nowNs, orders);
    keepOff(demand, orders);
    giveBack(demand, listing, orders);
    var coming = requests.stream().filter(request -> isComing(request, demand)).toList();
    explain(coming, demand, listing);
    int size = Math.min(listing.size(), demand.most());
    int missing = size - demand.sound().size() - coming.size();
    missingSinceNs = missing > 0 ? Math.min(missingSinceNs, nowNs) : NEVER;
    var excluded = excluded(demand, listing);
    if (missing > 0) {
      request(missing, demand, size, requests, excluded, nowNs, orders);
    } else {
      said.remove("cap");
      var unneeded = coming.reversed().stream().limit(-missing);
      unneeded.forEach(request -> cancel(request, "the run has all its nodes", orders));
      holdSpares(requests, excluded, nowNs, orders);
    }
    dropSurplus(demand, listing, requests, nowNs, orders);
    isSettled &= coming.isEmpty() && orders.isEmpty();
    return orders;
  }

  private void explain(List<Request> coming, NodeDemand demand, SchedulerListing listing) {
    for (var request : coming) {
      var delay = request.delay();
      // The amounts in a reason change with the load of the cluster.
      var kind = request.id() + " " + delay.reason().replaceAll("[0-9]+", "");
      if (!delay.reason().isEmpty() && said.add(kind)) {
        var how = delay.isQuota() ? " waits at a quota: " : " waits: ";
        note("scheduler.waiting", request.id() + how + delay.reason(), request.id());
      }
    }
    if (coming.stream().anyMatch(request -> request.delay().isQuota())) {
      inTheWay =
          demand.faulty().keySet().stream()
              .filter(node -> !demand.gone().containsKey(node) && !node.equals(listing.anchor()))
              .toList();
    }
  }

  private static boolean isComing(Request request, NodeDemand demand) {
    return request.state() != State.HELD
        && !demand.sound().contains(request.node())
        && !demand.faulty().containsKey(request.node())
        && !hasEnded(request, demand);
  }

  /** A node that the run has had before may be on its way again, in a new request. */
  private static boolean hasEnded(Request request, NodeDemand demand) {
    return request.state() != State.HELD && demand.gone().containsKey(request.node());
  }

  /** Finds the requests that have been delivered, and the requests that have failed. */
  private void follow(NodeDemand demand, List<Request> requests, long nowNs) {
    var byId = new HashMap<String, Request>();
    requests.forEach(request -> byId.put(request.id(), request));
    for (var id : List.copyOf(awaited)) {
      var request = byId.get(id);
      if (request == null) {
        undelivered(id, "has ended before its node joined the run", nowNs);
      } else if (demand.sound().contains(request.node())) {
        forget(id);
        backOffNs = BACK_OFF_NS_MIN;
        note("scheduler.delivered", "node %s has come with %s".formatted(request.node(), id), id);
      } else if (demand.faulty().containsKey(request.node())) {
        undelivered(id, "has brought a faulty node", nowNs);
      } else if (demand.gone().containsKey(request.node())) {
        var unnamed = new Request(id, request.state(), "", request.isCancellable());
        requests.set(requests.indexOf(request), unnamed); // its node has not joined again yet
      }
    }
    requests.stream().filter(r -> isComing(r, demand)).forEach(r -> awaited.add(r.id()));
  }

  private void dropUseless(
      NodeDemand demand, List<Request> requests, long nowNs, List<SchedulerOrder> orders) {
    for (var request : List.copyOf(requests)) {
      var id = request.id();
      boolean isSilent =
          request.state() == State.RUNNING
              && awaited.contains(id)
              && nowNs - runningSinceNs.computeIfAbsent(id, _ -> nowNs) >= JOIN_NS;
      if (isSilent) {
        undelivered(id, "has run for %d s without joining".formatted(JOIN_NS / SECOND), nowNs);
      }
      if ((isSilent || hasEnded(request, demand)) && request.isCancellable()) {
        requests.remove(request);
        cancel(request, "its node is not in the run", orders);
      }
    }
  }

  private void undelivered(String id, String how, long nowNs) {
    forget(id);
    var text = "%s %s; the next request waits %d s".formatted(id, how, backOffNs / SECOND);
    note("scheduler.undelivered", text, id);
    backOff(nowNs);
  }

  private void backOff(long nowNs) {
    notBeforeNs = nowNs + backOffNs;
    backOffNs = Math.min(BACK_OFF_NS_MAX, 2 * backOffNs);
  }

  private void forget(String id) {
    awaited.remove(id);
    runningSinceNs.remove(id);
  }

  private void cancel(Request request, String reason, List<SchedulerOrder> orders) {
    if (request.isCancellable()) {
      forget(request.id());
      orders.add(new SchedulerOrder.Cancel(request.id(), reason));
    }
  }

  private void keepOff(NodeDemand demand, List<SchedulerOrder> orders) {
    demand
        .faulty()
        .forEach((node, fault) -> {
          if (keptOff.add(fault.host())) {
            orders.add(new SchedulerOrder.KeepOff(fault.host(), sentence(node, fault)));
          }
        });
  }

  /** The scheduler takes a lost node away by itself, and until then it may come back. */
  private void giveBack(NodeDemand demand, SchedulerListing listing, List<SchedulerOrder> orders) {
    demand
        .gone()
        .forEach((node, absence) -> {
          if (!absence.isLost() && listing.returnable().contains(node) && givenBack.add(node)) {
            orders.add(new SchedulerOrder.GiveBack(node, sentence(node, absence)));
          }
        });
    givenBack.retainAll(demand.gone().keySet());
  }

  private List<String> excluded(NodeDemand demand, SchedulerListing listing) {
    var hosts = new TreeSet<>(keptOff);
    hosts.addAll(listing.excluded());
    demand.gone().values().stream().filter(Absence::isLost).forEach(n -> hosts.add(n.host()));
    return List.copyOf(hosts);
  }

  private void request(
      int missing,
      NodeDemand demand,
      int size,
      List<Request> requests,
      List<String> excluded,
      long nowNs,
      List<SchedulerOrder> orders) {
    var held = requests.stream().filter(request -> request.state() == State.HELD).toList();
    int room = policy.cap() - (requests.size() - held.size());
    long graceNs = demand.stage() == Stage.STARTING ? START_NS : policy.graceNs();
    isSettled = false;
    if (nowNs - missingSinceNs < graceNs || nowNs < notBeforeNs) {
      return;
    }
    var reason = "the run has %d of %d nodes%s".formatted(demand.sound().size(), size, why(demand));
    for (int made = 0; made < Math.min(missing, room); made++) {
      orders.add(
          made < held.size()
              ? new SchedulerOrder.Release(held.get(made).id(), excluded, reason)
              : new SchedulerOrder.Submit(false, excluded, reason));
    }
    if (missing > room && said.add("cap")) {
      var text = "%s, but it asks for no more: --replace-nodes allows %d at a time";
      note("scheduler.capped", text.formatted(reason, policy.cap()), "");
    }
  }

  private static String why(NodeDemand demand) {
    var absent = new TreeMap<>(demand.gone());
    absent.putAll(demand.faulty());
    if (absent.isEmpty()) {
      return "";
    }
    var first = sentence(absent.firstKey(), absent.firstEntry().getValue());
    return " (%s%s)".formatted(first, absent.size() > 1 ? ", and others are missing" : "");
  }

  private static String sentence(String node, Absence absence) {
    return "node " + node + " " + absence.reason();
  }

  /** A spare is held only while the cap would allow its release. */
  private void holdSpares(
      List<Request> requests, List<String> excluded, long nowNs, List<SchedulerOrder> orders) {
    var held = requests.stream().filter(request -> request.state() == State.HELD).toList();
    int wanted = Math.min(policy.queuedSpares(), policy.cap() - (requests.size() - held.size()));
    held.stream()
        .skip(Math.max(0, wanted))
        .forEach(spare -> cancel(spare, "the queue has more spares than the run may use", orders));
    isSettled &= held.size() >= wanted;
    for (int spare = held.size(); spare < wanted && nowNs >= notBeforeNs; spare++) {
      orders.add(new SchedulerOrder.Submit(true, excluded, "--queued-spares asks for it"));
    }
  }

  /** Drops one node at a time, since a node with ranks hands them to an idle node. */
  private void dropSurplus(
      NodeDemand demand,
      SchedulerListing listing,
      List<Request> requests,
      long nowNs,
      List<SchedulerOrder> orders) {
    var joined =
        requests.reversed().stream()
            .filter(request -> request.isCancellable() && demand.sound().contains(request.node()))
            .toList();
    boolean hasSurplus = demand.sound().size() > listing.size() && !joined.isEmpty();
    surplusSinceNs = hasSurplus ? Math.min(surplusSinceNs, nowNs) : NEVER;
    isSettled &= !hasSurplus;
    if (hasSurplus && demand.stage() == Stage.TRAINING && nowNs - surplusSinceNs >= SURPLUS_NS) {
      var idle = joined.stream().filter(request -> demand.idle().contains(request.node()));
      cancel(idle.findFirst().orElse(joined.getFirst()), "the run has all its nodes", orders);
      surplusSinceNs = NEVER;
    }
  }

  /** Reports each order as an event, and each kind of refusal once. */
  public void ordered(List<Outcome> outcomes, long nowNs) {
    boolean isRefused = false;
    for (var outcome : outcomes) {
      var order = outcome.order();
      if (outcome.refusal().isEmpty()) {
        done(order, outcome.id());
      } else {
        refused(attempt(order), outcome.refusal());
        isRefused |= !(order instanceof SchedulerOrder.KeepOff || isGiveBack(order));
      }
    }
    if (isRefused) {
      backOff(nowNs);
    }
  }

  private static boolean isGiveBack(SchedulerOrder order) {
    return order instanceof SchedulerOrder.GiveBack;
  }

  /** The scheduler has not listed the requests. */
  public void unlisted(String refusal, long nowNs) {
    refused("list its requests", refusal);
    isSettled = false;
    backOff(nowNs);
  }

  /** Returns how long the scheduler is left alone after a refusal. */
  public long backingOffNs(long nowNs) {
    return nowNs < notBeforeNs ? notBeforeNs - nowNs : 0;
  }

  private void refused(String attempt, String refusal) {
    if (said.add((attempt + refusal).replaceAll("[0-9]+", ""))) {
      var text = "the run cannot %s, and goes on as it is: %s".formatted(attempt, refusal);
      note("scheduler.refused", text, "");
    }
  }

  private static String attempt(SchedulerOrder order) {
    return switch (order) {
      case SchedulerOrder.Submit _, SchedulerOrder.Release _ -> "request a node";
      case SchedulerOrder.Cancel cancel -> "cancel " + cancel.id();
      case SchedulerOrder.KeepOff keepOff -> "keep off host " + keepOff.host();
      case SchedulerOrder.GiveBack giveBack -> "give back node " + giveBack.node();
    };
  }

  private void done(SchedulerOrder order, String id) {
    var because = ": " + order.reason();
    switch (order) {
      case SchedulerOrder.Submit submit when submit.isHeld() ->
          note("scheduler.held", id + " is held in the queue as a spare" + because, id);
      case SchedulerOrder.Submit _ -> requested(id, because);
      case SchedulerOrder.Release release -> requested(release.id(), because);
      case SchedulerOrder.Cancel cancel ->
          note("scheduler.cancelled", cancel.id() + " is cancelled" + because, cancel.id());
      case SchedulerOrder.KeepOff keepOff ->
          note("scheduler.excluded", "host " + keepOff.host() + " is excluded" + because, "");
      case SchedulerOrder.GiveBack giveBack ->
          note("scheduler.returned", "node " + giveBack.node() + " is given back" + because, "");
    }
  }

  private void requested(String id, String because) {
    awaited.add(id);
    note("scheduler.requested", "a node is requested as " + id + because, id);
  }

  private void note(String topic, String text, String id) {
    notes.accept(new Observation(topic, text, id.isEmpty() ? Map.of() : Map.of("request", id)));
  }
}
