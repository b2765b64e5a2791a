package dev.muster.simulator.gang;

import dev.muster.protocol.PeerId;
import dev.muster.protocol.core.Core;
import dev.muster.simulator.World;
import dev.muster.worker.gang.GangAction;
import dev.muster.worker.gang.GangClient;
import dev.muster.worker.gang.GangCommand;
import dev.muster.worker.gang.GangHost;
import dev.muster.worker.gang.GangMessage;
import dev.muster.worker.gang.GangMessage.ToClient;
import dev.muster.worker.gang.GangMessage.ToHost;
import dev.muster.worker.gang.GangMessage.ToIsland;
import dev.muster.worker.gang.Island;
import dev.muster.worker.gang.ProgramId;
import java.util.HashMap;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.Function;

/** Plays a drill of gangs with one seed: the production cores, in virtual time. */
public final class GangRun {
  private final GangDrill drill;
  private final World world;
  private final Accelerators.Results results;
  private final Map<PeerId, Node<ToIsland>> islands = new HashMap<>();
  private final Map<PeerId, Node<ToHost>> hosts = new HashMap<>();
  private final Map<PeerId, User> users = new TreeMap<>();
  private final Map<String, Accelerators> devices = new TreeMap<>();
  private final Map<Pair, Long> arrivals = new HashMap<>(); // of the last message
  private final GangTally tally;

  private record Pair(PeerId from, PeerId to) {}

  /** Has its program computed again and again. */
  private final class User {
    private final GangDrill.Client client;
    private final Node<ToClient> node;
    private long submitted;
    private long over;

    private User(GangDrill.Client client) {
      var id = GangMessage.client(client.name());
      this.client = client;
      this.node = node(id, new GangClient(id, client.share()), this::over);
    }

    private void submit() {
      while (submitted - over < client.ahead()
          && submitted < client.programs()
          && world.nowNs() < drill.horizonNs()) {
        node.local(new GangMessage.Run(++submitted, client.program()));
      }
    }

    private void over(GangAction action) {
      if (action instanceof GangAction.Over(long number, var failure)) {
        over++;
        tally.over(client.name(), number, failure);
        results.forget(
            new ProgramId(GangMessage.client(client.name()), number),
            client.program().stages().size());
        world.after(0, this::submit);
      }
    }
  }

  private GangRun(GangDrill drill, long seed, Function<Core<ToHost>, Core<ToHost>> hosted) {
    this.drill = drill;
    this.world = new World(seed);
    this.results = new Accelerators.Results(world, drill.costs().transferNs());
    this.tally = new GangTally(drill, world);
    drill
        .islands()
        .forEach((name, size) -> {
          var id = GangMessage.island(name);
          islands.put(id, node(id, new Island(name, size.hosts(), size.devices()), action -> {}));
          devices.put(
              name, new Accelerators(world, size, results, this::computeNs, listener(name)));
          for (int host = 0; host < size.hosts(); host++) {
            add(name, host, hosted.apply(new GangHost(id, host, size.devices())));
          }
        });
    for (var client : drill.clients()) {
      users.put(GangMessage.client(client.name()), new User(client));
    }
  }

  /** Plays it to its end. */
  public static GangOutcome play(GangDrill drill, long seed) {
    return play(drill, seed, core -> core);
  }

  /**
   * Plays it with other cores.
   *
   * @param hosted what stands for each host's core
   */
  static GangOutcome play(GangDrill drill, long seed, Function<Core<ToHost>, Core<ToHost>> hosted) {
    return new GangRun(drill, seed, hosted).play();
  }

  private GangOutcome play() {
    users.values().forEach(user -> world.after(0, user::submit));
    drill.faults().forEach(fault -> world.after(fault.atNs(), () -> strike(fault)));
    world.runUntil(drill.horizonNs());
    tally.horizon();
    boolean all =
        world.runUntil(
            () -> users.values().stream().allMatch(user -> user.submitted == user.over),
            Long.MAX_VALUE);
    if (!all) {
      tally.violated("gangs wait for each other: nothing moves, and programs are not over");
    }
    return tally.outcome();
  }

  private void add(String island, int host, Core<ToHost> core) {
    var id = GangMessage.host(island, host);
    hosts.put(id, node(id, core, action -> host(island, host, action)));
  }

  private void host(String island, int host, GangAction action) {
    var node = hosts.get(GangMessage.host(island, host));
    switch (action) {
      case GangAction.Prepare(var order) ->
          world.after(
              drill.costs().prepareNs(), () -> node.local(new GangMessage.Ready(order.number())));
      case GangAction.Start(var order, int device) ->
          devices.get(island).start(order, host, device);
      case GangAction.Cancel(var order) -> devices.get(island).cancel(order);
      default -> throw new IllegalArgumentException("not for a host: " + action);
    }
  }

  private void strike(GangDrill.HostDown fault) {
    hosts.get(GangMessage.host(fault.island(), fault.host())).die();
    devices.get(fault.island()).lose(fault.host());
    tally.struck(fault);
    world.after(
        drill.costs().noticeNs(),
        () ->
            islands
                .get(GangMessage.island(fault.island()))
                .receive(new GangMessage.HostLost(fault.host())));
  }

  private long computeNs(GangCommand order) {
    return users.get(order.program().client()).client.computeNs().get(order.stage());
  }

  private Accelerators.Listener listener(String island) {
    return new Accelerators.Listener() {
      @Override
      public void dispatched(GangCommand order) {
        tally.dispatched(island, order);
      }

      @Override
      public void ended(int host, GangCommand order, long ns) {
        hosts.get(GangMessage.host(island, host)).local(new GangMessage.Ended(order.number(), ns));
      }

      @Override
      public void computed(GangCommand order, long ns) {
        tally.computed(order, ns);
      }

      @Override
      public void violated(String what) {
        tally.violated("island " + island + ": " + what);
      }
    };
  }

  private <E extends GangMessage> Node<E> node(
      PeerId id, Core<E> core, Consumer<GangAction> shell) {
    return new Node<>(world, id, core, drill.costs(), this::carry, shell);
  }

  /** First in, first out per pair. */
  private void carry(PeerId from, PeerId to, GangMessage message, long leftNs) {
    tally.sent(from, message);
    long arrivalNs =
        Math.max(leftNs + world.wayNs(from, to), arrivals.getOrDefault(new Pair(from, to), 0L) + 1);
    arrivals.put(new Pair(from, to), arrivalNs);
    world.after(arrivalNs - world.nowNs(), () -> arrive(to, message));
  }

  private void arrive(PeerId to, GangMessage message) {
    switch (message) {
      case ToIsland its -> islands.get(to).receive(its);
      case ToHost its -> hosts.get(to).receive(its);
      case ToClient its -> {
        tally.told(its);
        users.get(to).node.receive(its);
      }
    }
  }
}
