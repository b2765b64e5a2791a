package dev.muster.worker.gang;

import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.PeerId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Core;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * Makes node agents the hosts of islands: the roster renews their leases, gives each agent a place,
 * and has the agent start a worker process for each device.
 *
 * <pre>
 *   an agent registers                       it takes a vacant place, and starts new devices
 *   all its devices are ready                the host is up
 *   a device ends, or the agent is lost      the host is down, and its place is vacant
 * </pre>
 */
public final class HostRoster implements Core<HostRoster.Event> {
  private static final long SECOND = 1_000_000_000L;
  public static final long HEARTBEAT_NS = SECOND / 2;
  public static final long LEASE_NS = 10 * SECOND;
  static final long SILENCE_NS = 5 * SECOND;
  private static final int FAILED_STARTS_MAX = 3;

  /**
   * The room for one host.
   *
   * @param number the host's index in its island
   */
  public record Place(String island, int number, int devices) {}

  /** What happens to the roster. */
  public sealed interface Event {}

  /** An island has room for a host. */
  public record Wanted(Place place) implements Event {}

  /** The host in this place is ended for good. */
  public record Retired(Place place) implements Event {}

  /** A message of an agent. */
  public record Heard(NodeId node, ToMaster message) implements Event {}

  /** An agent's link has ended, or its part of the gangs has failed. */
  public record Lost(NodeId node, String reason) implements Event {}

  /** All agents are to exit; answered by {@link Closed}. */
  public record Closing() implements Event {}

  private record Tick() implements Event {}

  /**
   * A host can compute.
   *
   * @param devices its workers, each with the address at which it accepts the ranks of other hosts
   */
  public record Up(Place place, NodeId node, TreeMap<WorkerId, String> devices)
      implements Effects.Action {}

  /** A host that was up no longer computes. */
  public record Down(Place place, NodeId node, String reason) implements Effects.Action {}

  /** An agent's link is to be closed, so that it registers again if it is alive. */
  public record Disconnect(NodeId node, String reason) implements Effects.Action {}

  /** An agent was sent away, because its devices do not start. */
  public record Unfit(NodeId node, String reason) implements Effects.Action {}

  /** All agents have been told to exit. */
  public record Closed() implements Effects.Action {}

  private static final class Agent {
    final NodeId node;
    final int slots;
    final List<String> domains;
    final TreeMap<WorkerId, String> devices = new TreeMap<>(); // null until a device is ready
    long heardNs;
    int failedStarts;
    Place place; // null: the agent has no place
    boolean isUp;

    Agent(ToMaster.Register register, long nowNs) {
      node = register.node();
      slots = register.slots();
      domains = register.domains();
      heardNs = nowNs;
    }
  }

  private final ToAgent.Welcome welcome;
  private final List<Place> places = new ArrayList<>();
  private final Map<NodeId, Agent> agents = new TreeMap<>();
  private final Map<NodeId, Place> formerPlaces = new TreeMap<>();
  private int nextWorker; // an agent refuses a number that it has used before
  private long tickedNs = Long.MIN_VALUE;

  /** The job in the welcome has the command of a device. */
  public HostRoster(ToAgent.Welcome welcome) {
    this.welcome = welcome;
  }

  @Override
  public void on(Event event, Effects<Event> fx) {
    switch (event) {
      case Wanted(var place) -> places.add(place);
      case Retired(var place) -> {
        places.remove(place);
        var host = agents.values().stream().filter(agent -> place.equals(agent.place)).findAny();
        host.ifPresent(agent -> dismiss(agent, 0, "the program has ended this host", fx));
      }
      case Heard(var _, ToMaster.Register register) -> registered(register, fx);
      case Heard(var node, var message) when agents.containsKey(node) ->
          heard(agents.get(node), message, fx);
      case Heard _ -> {}
      case Lost(var node, var reason) -> lose(node, reason, fx);
      case Tick _ -> tick(fx);
      case Closing _ -> {
        places.clear();
        List.copyOf(agents.values())
            .forEach(each -> dismiss(each, 0, "the islands are closed", fx));
        fx.perform(new Closed());
      }
    }
    if (!(event instanceof Heard(var _, ToMaster.Beat _))) {
      fill(fx);
    }
  }

  /** Commands may have been lost with the agent's former link, so its devices start again. */
  private void registered(ToMaster.Register register, Effects<Event> fx) {
    var former = agents.get(register.node());
    if (former != null) {
      vacate(former, "its agent has connected again", fx);
    }
    var agent = new Agent(register, fx.nowNs());
    agents.put(agent.node, agent);
    send(agent, welcome, fx);
    register.workers().forEach(old -> send(agent, kill(old.worker(), "it is left over"), fx));
    if (tickedNs == Long.MIN_VALUE) {
      tick(fx);
    }
  }

  private void heard(Agent agent, ToMaster message, Effects<Event> fx) {
    agent.heardNs = fx.nowNs();
    switch (message) {
      case ToMaster.Beat(var nodes) ->
          nodes.forEach(
              beat -> send(agent, new ToAgent.Lease(beat.sequence(), Generation.NONE, false), fx));
      case ToMaster.WorkerReady ready when agent.devices.containsKey(ready.worker()) -> {
        agent.devices.put(ready.worker(), ready.endpoint());
        if (!agent.isUp && !agent.devices.containsValue(null)) {
          agent.isUp = true;
          agent.failedStarts = 0;
          fx.perform(new Up(agent.place, agent.node, new TreeMap<>(agent.devices)));
        }
      }
      case ToMaster.WorkerExited exited when agent.devices.containsKey(exited.worker()) -> {
        var reason = "device %s ended with %s %s";
        reason = reason.formatted(exited.worker(), exited.exit(), exited.error()).strip();
        agent.failedStarts += agent.isUp ? 0 : 1;
        if (agent.failedStarts < FAILED_STARTS_MAX) {
          vacate(agent, reason, fx);
        } else {
          dismiss(agent, 1, reason, fx);
          fx.perform(new Unfit(agent.node, reason));
        }
      }
      case ToMaster.Leaving leaving -> dismiss(agent, 0, leaving.reason(), fx);
      default -> {}
    }
  }

  /** A late tick shows that the controller has stalled, which counts as no agent's silence. */
  private void tick(Effects<Event> fx) {
    boolean hasStalled = tickedNs != Long.MIN_VALUE && fx.nowNs() - tickedNs > 3 * HEARTBEAT_NS;
    tickedNs = fx.nowNs();
    for (var agent : List.copyOf(agents.values())) {
      if (hasStalled) {
        agent.heardNs = fx.nowNs();
      } else if (fx.nowNs() - agent.heardNs >= SILENCE_NS) {
        lose(agent.node, "no heartbeat for %d s".formatted(SILENCE_NS / SECOND), fx);
      }
    }
    fx.timer("tick", HEARTBEAT_NS, new Tick());
  }

  private void lose(NodeId node, String reason, Effects<Event> fx) {
    var agent = agents.remove(node);
    if (agent != null) {
      vacate(agent, reason, fx);
      fx.perform(new Disconnect(node, reason));
    }
  }

  private void dismiss(Agent agent, int exitCode, String reason, Effects<Event> fx) {
    agents.remove(agent.node);
    vacate(agent, reason, fx);
    var end = new ToAgent.RunEnd(exitCode, true);
    send(agent, new ToAgent.Shutdown(0, reason, false, ToAgent.Shutdown.SIGTERM, end), fx);
  }

  private void vacate(Agent agent, String reason, Effects<Event> fx) {
    if (agent.isUp) {
      fx.perform(new Down(agent.place, agent.node, reason));
    }
    agent.devices.keySet().forEach(device -> send(agent, kill(device, reason), fx));
    agent.devices.clear();
    agent.place = null;
    agent.isUp = false;
  }

  private static ToAgent.Kill kill(WorkerId device, String reason) {
    return new ToAgent.Kill(device, 0, reason);
  }

  private void fill(Effects<Event> fx) {
    for (var agent : agents.values()) {
      if (agent.place == null) {
        places.stream()
            .filter(place -> fits(agent, place))
            .filter(place -> agents.values().stream().noneMatch(any -> place.equals(any.place)))
            .min(Comparator.comparing(place -> !place.equals(formerPlaces.get(agent.node))))
            .ifPresent(place -> take(agent, place, fx));
      }
    }
  }

  /** An agent whose failure domains name an island is in that island. */
  private boolean fits(Agent agent, Place place) {
    boolean namesOne = places.stream().anyMatch(any -> agent.domains.contains(any.island));
    return agent.slots >= place.devices && (!namesOne || agent.domains.contains(place.island));
  }

  private void take(Agent agent, Place place, Effects<Event> fx) {
    agent.place = place;
    formerPlaces.put(agent.node, place);
    for (int device = 0; device < place.devices; device++) {
      var worker = new WorkerId(agent.node, nextWorker++);
      agent.devices.put(worker, null);
      send(agent, new ToAgent.Launch(worker, 0), fx);
    }
  }

  private static void send(Agent agent, ToAgent message, Effects<Event> fx) {
    fx.send(PeerId.agent(agent.node), message);
  }
}
