package dev.muster.cli.process;

import dev.muster.os.SignalBurst;
import dev.muster.os.Signals;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;

/**
 * Signals that would end this process, as a queue instead: it would leave its run behind. Those
 * that come with the first are one with it. Handlers run on the JVM's signal thread; one thread
 * takes.
 */
public final class Interrupts {
  private final LinkedBlockingQueue<Integer> signals = new LinkedBlockingQueue<>();

  /** One that only hears what {@link #raise} says. */
  public static Interrupts none() {
    return new Interrupts();
  }

  /** Takes over these signals for the rest of this process. */
  public static Interrupts install() {
    var interrupts = new Interrupts();
    var burst = new SignalBurst();
    Signals.onEach(signal -> {
      if (burst.next(System.nanoTime()) != SignalBurst.Request.SAME) {
        interrupts.raise(signal);
      }
    });
    return interrupts;
  }

  /** One request more. */
  public void raise(int signal) {
    signals.add(signal);
  }

  /** Makes {@link #await} return without a signal, because something else has happened. */
  void wake() {
    signals.add(0);
  }

  /** The next signal's number, or 0 when none comes in time or before {@link #wake}. */
  public int await(long timeoutNs) throws InterruptedException {
    var signal = signals.poll(timeoutNs, TimeUnit.NANOSECONDS);
    return signal == null ? 0 : signal;
  }
}
