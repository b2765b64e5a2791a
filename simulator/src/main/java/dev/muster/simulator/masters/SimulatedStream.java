package dev.muster.simulator.masters;

import dev.muster.protocol.message.Message;
import dev.muster.simulator.World;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;

/**
 * One direction of a connection, which is TCP-like: what cannot pass waits until it can, in order,
 * and is lost with the connection.
 */
final class SimulatedStream {
  private record Waiting(Message message, long fromNs) {}

  private final World world;
  private final BooleanSupplier passes;
  private final Consumer<Message> end;
  private final Queue<Waiting> waiting = new ArrayDeque<>();
  private long lastNs;
  private boolean closed;

  SimulatedStream(World world, BooleanSupplier passes, Consumer<Message> end) {
    this.world = world;
    this.passes = passes;
    this.end = end;
  }

  /**
   * A message has come to its end.
   *
   * @param lateNs besides, on account of a master's bad network
   */
  void add(Message message, long lateNs) {
    lastNs = Math.max(lastNs, world.nowNs() + lateNs);
    waiting.add(new Waiting(message, lastNs));
    if (lateNs > 0) {
      world.after(lastNs - world.nowNs(), this::flush);
    }
    flush();
  }

  /** Something may pass again. */
  void flush() {
    while (!closed
        && !waiting.isEmpty()
        && waiting.peek().fromNs() <= world.nowNs()
        && passes.getAsBoolean()) {
      end.accept(waiting.remove().message());
    }
  }

  void close() {
    closed = true;
    waiting.clear();
  }
}
