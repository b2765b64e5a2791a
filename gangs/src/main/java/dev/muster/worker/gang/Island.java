package dev.muster.worker.gang;

import dev.muster.protocol.PeerId;
import dev.muster.protocol.core.Core;
import dev.muster.protocol.core.Effects;
import dev.muster.worker.gang.GangMessage.ToIsland;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;

/**
 * The scheduler of an island: gives the gangs of all clients their places in one order, which every
 * device keeps.
 *
 * <p>Nothing waits for ever. A gang gets its place after all that it needs something from has one,
 * here or elsewhere. So whatever a gang waits for, an input or a device, got its place earlier, and
 * the one with the earliest place of all waits for nothing.
 */
public final class Island implements Core<ToIsland> {
  private final String name;
  private final List<PeerId> hosts = new ArrayList<>();
  private final Devices devices;
  private final TreeMap<PeerId, ClientQueue> shares = new TreeMap<>();
  private final Map<ProgramId, RunningProgram> programs = new HashMap<>();
  private final TreeMap<Long, Gang> gangs = new TreeMap<>(); // that have their place
  private long newest;
  private double usedNs; // by the share that got the last place

  /** A stage that has its place. */
  private static final class Gang {
    private final RunningProgram program;
    private final SubGraph.Node node;
    private final ClientQueue share;
    private final List<GangCommand.Part> parts;
    private final long expectedNs;
    private int left; // hosts that compute
    private long ns;

    private Gang(ClientQueue.Waiting what, ClientQueue share, List<GangCommand.Part> parts) {
      this.program = what.program();
      this.node = what.node();
      this.share = share;
      this.parts = parts;
      this.expectedNs = share.expectedNs();
      this.left = parts.size();
    }

    private boolean isOn(int host) {
      return parts.stream().anyMatch(part -> part.host() == host);
    }
  }

  /**
   * One island.
   *
   * @param devices devices per host
   */
  public Island(String name, int hosts, int devices) {
    this.name = name;
    this.devices = new Devices(hosts, devices);
    for (int host = 0; host < hosts; host++) {
      this.hosts.add(GangMessage.host(name, host));
    }
  }

  @Override
  public void on(ToIsland event, Effects<ToIsland> fx) {
    switch (event) {
      case GangMessage.Submit submit -> submit(submit, fx);
      case GangMessage.Placed placed -> placed(placed, fx);
      case GangMessage.Done done -> done(done, fx);
      case GangMessage.Broke broke -> broke(broke, fx);
      case GangMessage.HostLost lost -> lost(lost.host(), fx);
      case GangMessage.HostBack back -> {
        devices.admit(back.host());
        tell(hosts.get(back.host()), new GangMessage.Admitted(), fx);
        place(fx);
      }
      case GangMessage.Abandon abandon -> abandon(abandon.program(), fx);
    }
  }

  private void submit(GangMessage.Submit submit, Effects<ToIsland> fx) {
    var id = submit.part().id();
    var program = programs.computeIfAbsent(id, RunningProgram::new);
    program.submitted(submit.part());
    var share = shares.computeIfAbsent(id.client(), ClientQueue::new);
    share.add(program, submit.share(), usedNs);
    if (program.abandoned()) {
      end(List.of(program), fx);
    } else if (tooLarge(program)) {
      lose(List.of(program), "island %s has only %d devices".formatted(name, devices.left()), fx);
    }
    place(fx);
  }

  private boolean tooLarge(RunningProgram program) {
    return program.graph().nodes().stream().anyMatch(node -> node.devices() > devices.left());
  }

  private void placed(GangMessage.Placed placed, Effects<ToIsland> fx) {
    var program = known(placed.program());
    if (program != null) {
      program.placedElsewhere(placed.stage());
      place(fx);
    }
  }

  private void abandon(ProgramId id, Effects<ToIsland> fx) {
    var program = known(id);
    if (program != null && program.graph() == null) {
      program.abandon();
    } else if (program != null) {
      end(List.of(program), fx);
      place(fx);
    }
  }

  /** Null for one that is over; one that its client has not submitted here yet is made. */
  private RunningProgram known(ProgramId id) {
    var share = shares.computeIfAbsent(id.client(), ClientQueue::new);
    return share.knows(id.number())
        ? programs.get(id)
        : programs.computeIfAbsent(id, RunningProgram::new);
  }

  private void place(Effects<ToIsland> fx) {
    var orders = new TreeMap<Integer, List<GangCommand>>();
    while (placeOne(orders, fx)) {}
    orders.forEach((host, its) -> tell(hosts.get(host), new GangMessage.Orders(its), fx));
  }

  private boolean placeOne(Map<Integer, List<GangCommand>> orders, Effects<ToIsland> fx) {
    devices.unreserve();
    for (var share : shares.values().stream().sorted().toList()) {
      var head = share.head();
      if (head != null && head.program().isCertain(head.node())) {
        var parts = devices.take(head.node().devices(), share.expectedNs());
        if (!parts.isEmpty()) {
          put(head, share, parts, orders, fx);
          return true;
        }
      }
    }
    return false;
  }

  private void put(
      ClientQueue.Waiting what,
      ClientQueue share,
      List<GangCommand.Part> parts,
      Map<Integer, List<GangCommand>> orders,
      Effects<ToIsland> fx) {
    final var id = what.program().id();
    var node = what.node();
    long number = ++newest;
    gangs.put(number, new Gang(what, share, parts));
    usedNs = share.usedNs();
    share.placed(node.devices());
    for (var part : parts) {
      orders
          .computeIfAbsent(part.host(), host -> new ArrayList<>())
          .add(
              new GangCommand(
                  number, id, node.stage(), node.name(), node.inputs(), node.devices(), part));
    }
    for (var island : node.receivers()) {
      tell(GangMessage.island(island), new GangMessage.Placed(id, node.stage()), fx);
    }
  }

  private void done(GangMessage.Done done, Effects<ToIsland> fx) {
    var gang = gangs.get(done.order());
    if (gang == null) {
      return; // dropped meanwhile
    }
    gang.ns = Math.max(gang.ns, done.ns());
    if (--gang.left > 0) {
      return;
    }
    gangs.remove(done.order());
    devices.release(gang.parts, gang.expectedNs);
    gang.share.done(gang.node.devices(), gang.expectedNs, gang.ns);
    var id = gang.program.id();
    if (gang.program.done()) {
      programs.remove(id);
      tell(id.client(), new GangMessage.Finished(id, name), fx);
    }
    place(fx);
  }

  private void broke(GangMessage.Broke broke, Effects<ToIsland> fx) {
    var gang = gangs.get(broke.order());
    if (gang != null) {
      var why =
          "stage %s failed on host %d of island %s: %s"
              .formatted(gang.node.name(), broke.host(), name, broke.why());
      lose(List.of(gang.program), why, fx);
      place(fx);
    }
  }

  /** Programs that computed there end, and those that are now too large for the island. */
  private void lost(int host, Effects<ToIsland> fx) {
    if (!devices.lives(host)) {
      return;
    }
    devices.lose(host);
    var ended = new LinkedHashSet<RunningProgram>();
    gangs.values().stream().filter(gang -> gang.isOn(host)).forEach(g -> ended.add(g.program));
    for (var share : shares.values()) {
      share.waiting().stream()
          .map(ClientQueue.Waiting::program)
          .filter(this::tooLarge)
          .forEach(ended::add);
    }
    var why =
        "host %d of island %s is lost; the island has %d devices left"
            .formatted(host, name, devices.left());
    lose(ended, why, fx);
    place(fx);
  }

  /** Ends programs here and elsewhere; each client hears of all of its own in one message. */
  private void lose(Collection<RunningProgram> ended, String why, Effects<ToIsland> fx) {
    end(ended, fx);
    var clients = new TreeMap<PeerId, List<ProgramId>>();
    for (var program : ended) {
      var id = program.id();
      clients.computeIfAbsent(id.client(), client -> new ArrayList<>()).add(id);
      for (var island : program.graph().others()) {
        tell(GangMessage.island(island), new GangMessage.Abandon(id), fx);
      }
    }
    clients.forEach((client, its) -> tell(client, new GangMessage.Lost(its, why), fx));
  }

  /** What of these programs has its place would wait for ever for what will not come. */
  private void end(Collection<RunningProgram> ended, Effects<ToIsland> fx) {
    var drops = new TreeMap<Integer, Set<ProgramId>>();
    for (var gang : List.copyOf(gangs.entrySet())) {
      var its = gang.getValue();
      if (ended.contains(its.program)) {
        gangs.remove(gang.getKey());
        devices.release(its.parts, its.expectedNs);
        its.share.ended();
        its.parts.forEach(part ->
            drops.computeIfAbsent(part.host(), host -> new TreeSet<>()).add(its.program.id()));
      }
    }
    for (var program : ended) {
      programs.remove(program.id());
      shares.get(program.id().client()).drop(program);
    }
    drops.forEach((host, its) -> {
      if (devices.lives(host)) {
        tell(hosts.get(host), new GangMessage.Drop(List.copyOf(its)), fx);
      }
    });
  }

  private static void tell(PeerId to, GangMessage message, Effects<ToIsland> fx) {
    fx.perform(new GangAction.Tell(to, message));
  }
}
