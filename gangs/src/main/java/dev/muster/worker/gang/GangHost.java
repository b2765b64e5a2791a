package dev.muster.worker.gang;

import dev.muster.protocol.PeerId;
import dev.muster.protocol.core.Core;
import dev.muster.protocol.core.Effects;
import dev.muster.worker.gang.GangMessage.ToHost;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.TreeMap;

/**
 * One host of an island: prepares all gangs that it knows of at once, and hands them to its devices
 * in the order of the island, long before their turn comes.
 */
public final class GangHost implements Core<ToHost> {
  private final PeerId island;
  private final int host;
  private final List<Deque<Gang>> queues = new ArrayList<>(); // what each device was not given yet
  private final TreeMap<Long, Gang> gangs = new TreeMap<>();
  private long newest;

  /** A gang of which this host has a part. */
  private static final class Gang {
    private final GangCommand order;
    private boolean ready;
    private int left;
    private long ns;

    private Gang(GangCommand order) {
      this.order = order;
      this.left = order.part().count();
    }

    private boolean isOn(int device) {
      var part = order.part();
      return device >= part.first() && device < part.first() + part.count();
    }
  }

  /**
   * One host.
   *
   * @param island whose orders it follows
   * @param host its number there
   */
  public GangHost(PeerId island, int host, int devices) {
    this.island = island;
    this.host = host;
    for (int device = 0; device < devices; device++) {
      queues.add(new ArrayDeque<>());
    }
  }

  @Override
  public void on(ToHost event, Effects<ToHost> fx) {
    switch (event) {
      case GangMessage.Orders orders -> orders.orders().forEach(order -> take(order, fx));
      case GangMessage.Ready ready -> ready(ready.order(), fx);
      case GangMessage.Ended ended -> ended(ended, fx);
      case GangMessage.Failed failed -> failed(failed, fx);
      case GangMessage.Admitted _ -> {} // it matters only to the way here
      case GangMessage.Drop drop -> drop(drop.programs(), fx);
    }
  }

  /** Two hosts that took two gangs in different orders would wait for each other for ever. */
  private void take(GangCommand order, Effects<ToHost> fx) {
    if (order.number() <= newest) {
      throw new IllegalStateException(
          "a gang came after a later one: host=%d order=%d newest=%d"
              .formatted(host, order.number(), newest));
    }
    newest = order.number();
    var gang = new Gang(order);
    gangs.put(order.number(), gang);
    for (int device = 0; device < queues.size(); device++) {
      if (gang.isOn(device)) {
        queues.get(device).add(gang);
      }
    }
    fx.perform(new GangAction.Prepare(order));
  }

  private void ready(long number, Effects<ToHost> fx) {
    var gang = gangs.get(number);
    if (gang != null) {
      gang.ready = true;
      start(fx);
    }
  }

  private void start(Effects<ToHost> fx) {
    for (int device = 0; device < queues.size(); device++) {
      var queue = queues.get(device);
      while (!queue.isEmpty() && queue.peek().ready) {
        fx.perform(new GangAction.Start(queue.remove().order, device));
      }
    }
  }

  private void ended(GangMessage.Ended ended, Effects<ToHost> fx) {
    var gang = gangs.get(ended.order());
    if (gang == null) {
      return; // dropped meanwhile
    }
    gang.ns = Math.max(gang.ns, ended.ns());
    if (--gang.left == 0) {
      gangs.remove(ended.order());
      tell(new GangMessage.Done(host, ended.order(), gang.ns), fx);
    }
  }

  /** The others of the gang wait for this device: the island has them all drop the program. */
  private void failed(GangMessage.Failed failed, Effects<ToHost> fx) {
    if (gangs.containsKey(failed.order())) {
      tell(new GangMessage.Broke(host, failed.order(), failed.why()), fx);
    }
  }

  private void drop(List<ProgramId> programs, Effects<ToHost> fx) {
    var dropped =
        gangs.values().stream().filter(g -> programs.contains(g.order.program())).toList();
    for (var gang : dropped) {
      gangs.remove(gang.order.number());
      queues.forEach(queue -> queue.remove(gang));
      fx.perform(new GangAction.Cancel(gang.order));
    }
    start(fx); // those behind them may be ready
  }

  private void tell(GangMessage message, Effects<ToHost> fx) {
    fx.perform(new GangAction.Tell(island, message));
  }
}
