package dev.muster.worker.gang.threads;

import dev.muster.worker.gang.GangAction;
import dev.muster.worker.gang.GangCommand;
import dev.muster.worker.gang.GangMessage;
import dev.muster.worker.gang.GangMessage.ToHost;
import dev.muster.worker.gang.ProgramId;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.function.Consumer;
import java.util.function.Function;

/** What a host does for its core: each of its devices is a thread. */
final class HostThreads implements AutoCloseable {
  private final Function<ProgramId, Computation> computations;
  private final Consumer<ToHost> core;
  private final List<ExecutorService> devices = new ArrayList<>();

  /**
   * One host.
   *
   * @param computations returns the computation of a running program; null for other programs
   * @param core gets what the host says of itself
   */
  HostThreads(
      String name,
      int devices,
      Function<ProgramId, Computation> computations,
      Consumer<ToHost> core) {
    this.computations = computations;
    this.core = core;
    for (int device = 0; device < devices; device++) {
      var factory = Thread.ofPlatform().daemon().name(name + "/" + device).factory();
      this.devices.add(Executors.newSingleThreadExecutor(factory));
    }
  }

  /** Called by the host's actor; never waits. */
  void perform(GangAction action) {
    switch (action) {
      case GangAction.Prepare(var order) -> core.accept(new GangMessage.Ready(order.number()));
      case GangAction.Start(var order, int device) ->
          devices.get(device).execute(() -> compute(order, device));
      case GangAction.Cancel(var order) -> cancel(order);
      default -> throw new IllegalArgumentException("not for a host: " + action);
    }
  }

  private void compute(GangCommand order, int device) {
    long startNs = System.nanoTime();
    var computation = computations.apply(order.program());
    if (computation == null) {
      return; // it is over, and the host was told or will be
    }
    try {
      computation.compute(order, order.part().rank() + device - order.part().first());
      core.accept(new GangMessage.Ended(order.number(), System.nanoTime() - startNs));
    } catch (Exception | Error e) {
      core.accept(new GangMessage.Failed(order.number(), e.toString()));
    }
  }

  private void cancel(GangCommand order) {
    var computation = computations.apply(order.program());
    if (computation != null) {
      computation.cancel("the program has ended");
    }
  }

  /** The host is gone: its devices take no more work, and running work is not awaited. */
  @Override
  public void close() {
    devices.forEach(ExecutorService::shutdownNow);
  }
}
