package dev.muster.worker.gang.threads;

import dev.muster.protocol.PeerId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.core.Observation;
import dev.muster.protocol.message.Message;
import dev.muster.worker.gang.GangAction;
import dev.muster.worker.gang.GangHost;
import dev.muster.worker.gang.GangMessage.ToHost;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.function.Consumer;

/**
 * Plays the core of a host without an actor system, which would take longer to start than the rest
 * of its process: one event after the other, on the threads that bring them.
 */
final class HostLoop implements Effects<ToHost> {
  private final GangHost core;
  private final Consumer<GangAction> shell;
  private final Queue<ToHost> events = new ArrayDeque<>();
  private boolean playing;

  HostLoop(GangHost core, Consumer<GangAction> shell) {
    this.core = core;
    this.shell = shell;
  }

  /** An event that the shell brings while another one is played comes behind that. */
  synchronized void on(ToHost event) {
    events.add(event);
    if (playing) {
      return;
    }
    playing = true;
    try {
      for (var next = events.poll(); next != null; next = events.poll()) {
        core.on(next, this);
      }
    } finally {
      playing = false;
    }
  }

  @Override
  public void perform(Action action) {
    shell.accept((GangAction) action);
  }

  @Override
  public long nowNs() {
    return System.nanoTime();
  }

  @Override
  public void note(Observation observation) {}

  @Override
  public void send(PeerId to, Message message) {
    throw unknown("peers of a master");
  }

  @Override
  public void timer(String key, long delayNs, ToHost event) {
    throw unknown("timers");
  }

  @Override
  public void cancel(String key) {
    throw unknown("timers");
  }

  @Override
  public void persist(Object entry, ToHost done) {
    throw unknown("a journal");
  }

  @Override
  public long random(String stream, long entity, long index) {
    throw unknown("randomness");
  }

  private static IllegalStateException unknown(String what) {
    return new IllegalStateException("hosts of gangs have no " + what);
  }
}
