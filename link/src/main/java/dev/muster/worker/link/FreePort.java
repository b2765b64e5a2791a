package dev.muster.worker.link;

import java.io.IOException;
import java.net.BindException;
import java.net.ServerSocket;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.IntSupplier;

/**
 * Picks a port that is bound later. Linux could give one of its ephemeral range to an outgoing
 * connection meanwhile. Named runs and groups on several nodes have the ports from 20000.
 */
public final class FreePort {
  private static final int FIRST = 10_000;
  private static final int END = 20_000;
  private static final int TRIES = 100;

  private FreePort() {}

  /** Returns a port that is now free on all addresses of this host. */
  public static int pick() throws IOException {
    return pick(() -> ThreadLocalRandom.current().nextInt(FIRST, END));
  }

  static int pick(IntSupplier candidates) throws IOException {
    for (int tries = 0; tries < TRIES; tries++) {
      try (var free = new ServerSocket(candidates.getAsInt())) {
        return free.getLocalPort();
      } catch (BindException taken) {
        // The next may be free.
      }
    }
    throw new BindException("found no free TCP port from %d to %d".formatted(FIRST, END - 1));
  }
}
