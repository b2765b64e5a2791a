package dev.muster.worker.host;

import dev.muster.state.snapshot.HostMemory;
import dev.muster.worker.agent.AgentEvent;
import dev.muster.worker.process.ProcessMemory;
import java.util.List;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/** Measures the memory that a node has left, and gives up its spares. Any thread. */
final class NodeMemory {
  /** Faster than one process faults pages in. */
  private static final long GROWTH_BYTES_PER_MS = 1 << 20;

  private static final long LOOK_MS_MIN = 50;
  private static final long LOOK_MS_MAX = 30_000;
  private static final long RELEASE_MS = 3_000;

  private final LongSupplier availableBytes;
  private final Supplier<List<Long>> ranks;
  private final Supplier<List<Long>> spares;
  private final Consumer<AgentEvent.MemoryShort> sink;
  private final AtomicBoolean watching = new AtomicBoolean();

  /**
   * Creates the memory gauge of one agent.
   *
   * @param ranks pids of the workers that have had a rank
   * @param spares pids of the processes that wait for a rank
   * @param sink ends the spares
   */
  NodeMemory(
      LongSupplier availableBytes,
      Supplier<List<Long>> ranks,
      Supplier<List<Long>> spares,
      Consumer<AgentEvent.MemoryShort> sink) {
    this.availableBytes = availableBytes;
    this.ranks = ranks;
    this.spares = spares;
    this.sink = sink;
  }

  /**
   * Returns the bytes that snapshots may take. Between two steps, ranks on CPUs are below their
   * peak.
   */
  long forSnapshots(boolean onGpu) {
    long returning = onGpu ? 0 : ranks.get().stream().mapToLong(ProcessMemory::belowPeak).sum();
    return availableBytes.getAsLong() - returning - HostMemory.RESERVE_BYTES;
  }

  /** Has the spares ended, and returns when their memory is free, or after a few seconds. */
  void giveUpSpares(String figures) {
    var ending = spares.get();
    sink.accept(new AgentEvent.MemoryShort(figures));
    for (long ms = 0; ms < RELEASE_MS && anyExists(ending); ms += LOOK_MS_MIN) {
      LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(LOOK_MS_MIN));
    }
  }

  private static boolean anyExists(List<Long> pids) {
    return pids.stream().anyMatch(pid -> ProcessHandle.of(pid).isPresent());
  }

  /**
   * From now on gives up the spares before they and the ranks exhaust the memory. An unprivileged
   * process is not notified of low memory, so each poll is due when the memory could be used up.
   */
  void watch(ScheduledExecutorService timer) {
    if (!timer.isShutdown() && !watching.getAndSet(true)) {
      timer.schedule(() -> look(timer), LOOK_MS_MIN, TimeUnit.MILLISECONDS);
    }
  }

  private void look(ScheduledExecutorService timer) {
    long available = availableBytes.getAsLong();
    if (available < HostMemory.RESERVE_BYTES) {
      sink.accept(new AgentEvent.MemoryShort(MemoryPlan.size(available) + " are available"));
      watching.set(false);
      return;
    }

    long processes = Math.max(1, ranks.get().size() + spares.get().size());
    long ms = Math.clamp(available / processes / GROWTH_BYTES_PER_MS, LOOK_MS_MIN, LOOK_MS_MAX);
    timer.schedule(() -> look(timer), ms, TimeUnit.MILLISECONDS);
  }
}
