package dev.muster.simulator.gang;

import dev.muster.protocol.PeerId;
import dev.muster.protocol.core.CounterRandom;
import dev.muster.simulator.World;
import dev.muster.worker.gang.GangCommand;
import dev.muster.worker.gang.GangMessage;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;

/** Counts what happens in a run of gangs. */
final class GangTally {
  private record Place(PeerId island, long number) {}

  private final GangDrill drill;
  private final World world;
  private final Map<Place, Long> placedNs = new HashMap<>();
  private final List<Long> dispatchNs = new ArrayList<>();
  private final Map<String, Double> deviceNs = new TreeMap<>(); // by client
  private final Map<String, long[]> programs = new TreeMap<>(); // computed, lost
  private final List<String> told = new ArrayList<>();
  private final List<String> broken = new ArrayList<>();
  private long order;
  private boolean counting = true;

  GangTally(GangDrill drill, World world) {
    this.drill = drill;
    this.world = world;
    drill
        .clients()
        .forEach(client -> {
          deviceNs.put(client.name(), 0.0);
          programs.put(client.name(), new long[2]);
        });
  }

  /** What comes now is only waited for. */
  void horizon() {
    counting = false;
  }

  void sent(PeerId from, GangMessage message) {
    if (message instanceof GangMessage.Orders(var orders)) {
      for (var each : orders) {
        if (placedNs.putIfAbsent(new Place(from, each.number()), world.nowNs()) == null) {
          order = CounterRandom.mix(order, each.name(), each.program().number(), each.number());
        }
      }
    }
  }

  void dispatched(String island, GangCommand each) {
    Long atNs = placedNs.remove(new Place(GangMessage.island(island), each.number()));
    if (counting && atNs != null) {
      dispatchNs.add(world.nowNs() - atNs);
    }
  }

  void computed(GangCommand each, long ns) {
    if (counting) {
      deviceNs.merge(name(each.program().client()), (double) ns * each.size(), Double::sum);
    }
  }

  void over(String client, long number, Optional<String> failure) {
    if (counting) {
      programs.get(client)[failure.isPresent() ? 1 : 0]++;
    }
  }

  void struck(GangDrill.HostDown fault) {
    told.add(at() + "host " + fault.host() + " of island " + fault.island() + " died");
  }

  void told(GangMessage.ToClient message) {
    if (message instanceof GangMessage.Lost(var ended, var why)) {
      told.add(
          at()
              + name(ended.getFirst().client())
              + " was told that "
              + ended.size()
              + " of its programs ended: "
              + why);
    }
  }

  void violated(String what) {
    broken.add(what);
  }

  private String at() {
    return String.format(Locale.ROOT, "%.3f s  ", world.nowNs() / 1e9);
  }

  private static String name(PeerId client) {
    return client.name().substring("client:".length());
  }

  GangOutcome outcome() {
    double all = deviceNs.values().stream().mapToDouble(ns -> ns).sum();
    double shares = drill.clients().stream().mapToInt(GangDrill.Client::share).sum();
    int devices = drill.islands().values().stream().mapToInt(GangDrill.Size::all).sum();
    var clients = new TreeMap<String, GangOutcome.ClientTotals>();
    for (var client : drill.clients()) {
      long[] its = programs.get(client.name());
      clients.put(
          client.name(),
          new GangOutcome.ClientTotals(
              its[0], its[1], deviceNs.get(client.name()) / all, client.share() / shares));
    }
    return new GangOutcome(
        world.seed(),
        clients,
        dispatchNs.stream().mapToLong(ns -> ns).toArray(),
        all / ((double) devices * drill.horizonNs()),
        told,
        broken,
        order);
  }
}
