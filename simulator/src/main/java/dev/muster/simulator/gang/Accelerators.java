package dev.muster.simulator.gang;

import dev.muster.simulator.World;
import dev.muster.worker.gang.GangCommand;
import dev.muster.worker.gang.ProgramId;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.ToLongFunction;

/**
 * The devices of one island. Each does what it was given, one after the other, and cannot be
 * interrupted by what comes later. A gang computes once all of its devices have come to it: those
 * that come first wait, as in a collective.
 */
final class Accelerators {
  private final World world;
  private final int perHost;
  private final List<Device> devices = new ArrayList<>();
  private final Map<Long, Gang> gangs = new HashMap<>(); // by their order
  private final Results results;
  private final ToLongFunction<GangCommand> computeNs;
  private final Listener listener;

  /** Told of what the devices do. */
  interface Listener {
    /** All devices of a gang have it before them. */
    void dispatched(GangCommand order);

    /** A device is done with a gang, which took so much of its time. */
    void ended(int host, GangCommand order, long ns);

    void computed(GangCommand order, long ns);

    void violated(String what);
  }

  /** What programs have computed so far, on all islands. */
  static final class Results {
    private record Stage(ProgramId program, int stage) {}

    private final World world;
    private final long transferNs;
    private final Map<Stage, List<GangCommand.Part>> computed = new HashMap<>();
    private final Map<Stage, List<Runnable>> waiting = new HashMap<>();

    Results(World world, long transferNs) {
      this.world = world;
      this.transferNs = transferNs;
    }

    void add(GangCommand order, List<GangCommand.Part> parts) {
      var stage = new Stage(order.program(), order.stage());
      computed.put(stage, parts);
      var those = waiting.remove(stage);
      if (those != null) {
        those.forEach(Runnable::run);
      }
    }

    /** Calls back once every input is computed and on these devices. */
    void await(GangCommand order, List<GangCommand.Part> parts, Runnable then) {
      long delayNs = 0;
      for (int input : order.inputs()) {
        var stage = new Stage(order.program(), input);
        var at = computed.get(stage);
        if (at == null) {
          waiting
              .computeIfAbsent(stage, s -> new ArrayList<>())
              .add(() -> await(order, parts, then));
          return;
        }
        delayNs = at.equals(parts) ? delayNs : transferNs;
      }
      if (delayNs == 0) {
        then.run();
      } else {
        world.after(delayNs, then);
      }
    }

    void forget(ProgramId program, int stages) {
      for (int stage = 0; stage < stages; stage++) {
        computed.remove(new Stage(program, stage));
        waiting.remove(new Stage(program, stage));
      }
    }
  }

  private static final class Device {
    private final ArrayDeque<Gang> queue = new ArrayDeque<>();
    private Gang current; // computed or waited for
    private long sinceNs;
    private long newest;
  }

  private static final class Gang {
    private final List<GangCommand.Part> parts = new ArrayList<>(); // as they come
    private final GangCommand order; // any of its parts
    private int given;
    private int arrived;
    private boolean over;

    private Gang(GangCommand order) {
      this.order = order;
    }
  }

  Accelerators(
      World world,
      GangDrill.Size size,
      Results results,
      ToLongFunction<GangCommand> computeNs,
      Listener listener) {
    this.world = world;
    this.perHost = size.devices();
    this.results = results;
    this.computeNs = computeNs;
    this.listener = listener;
    for (int device = 0; device < size.all(); device++) {
      devices.add(new Device());
    }
  }

  /** Behind all that the device has before it. */
  void start(GangCommand order, int host, int device) {
    var gang = gangs.computeIfAbsent(order.number(), number -> new Gang(order));
    if (device == order.part().first()) {
      gang.parts.add(order.part());
    }
    if (++gang.given == order.size()) {
      listener.dispatched(order);
    }
    var its = devices.get(host * perHost + device);
    its.queue.add(gang);
    next(its);
  }

  private void next(Device device) {
    while (device.current == null && !device.queue.isEmpty()) {
      var gang = device.queue.remove();
      long number = gang.order.number();
      if (number <= device.newest) {
        listener.violated(
            "a device computed gang %d after gang %d".formatted(number, device.newest));
      }
      device.newest = number;
      device.current = gang;
      device.sinceNs = world.nowNs();
      if (++gang.arrived == gang.order.size()) {
        gang.parts.sort((a, b) -> Integer.compare(a.rank(), b.rank()));
        results.await(gang.order, gang.parts, () -> compute(gang));
      }
    }
  }

  private void compute(Gang gang) {
    long ns = computeNs.applyAsLong(gang.order);
    world.after(ns, () -> end(gang, ns));
  }

  private void end(Gang gang, long ns) {
    if (gang.over) {
      return;
    }
    gang.over = true;
    gangs.remove(gang.order.number());
    listener.computed(gang.order, ns);
    results.add(gang.order, gang.parts);
    for (var part : gang.parts) {
      for (int i = part.first(); i < part.first() + part.count(); i++) {
        var device = devices.get(part.host() * perHost + i);
        long tookNs = world.nowNs() - device.sinceNs;
        device.current = null;
        listener.ended(part.host(), gang.order, tookNs);
        next(device);
      }
    }
  }

  /** A host takes its part of a gang back. */
  void cancel(GangCommand order) {
    var gang = gangs.get(order.number());
    if (gang == null) {
      return;
    }
    gang.over = true;
    var part = order.part();
    for (int i = part.first(); i < part.first() + part.count(); i++) {
      var device = devices.get(part.host() * perHost + i);
      device.queue.remove(gang);
      if (device.current == gang) {
        device.current = null;
        next(device);
      }
    }
  }

  /** Gangs that compute there never end; others wait for its devices until they are cancelled. */
  void lose(int host) {
    for (int i = 0; i < perHost; i++) {
      var device = devices.get(host * perHost + i);
      if (device.current != null) {
        device.current.over = true;
      }
      device.queue.clear();
      device.current = new Gang(null); // for ever
    }
  }
}
