package dev.muster.worker.link;

import java.io.IOException;
import java.net.ConnectException;
import java.net.InetSocketAddress;
import java.nio.channels.SocketChannel;
import java.util.ArrayList;
import java.util.concurrent.locks.LockSupport;

/**
 * Asks a host's kernel whether it is there: that accepts or refuses a connection within its round
 * trip, however busy the processes are, and nothing answers from a host without power or cable.
 */
public final class HostCheck {
  private static final int KNOCKS = 5; // a packet may be lost
  private static final long GAP_NS = 25_000_000;
  private static final long PATIENCE_NS = 100_000_000; // with the last one
  private static final long LOOK_NS = 1_000_000;

  private HostCheck() {}

  /**
   * Whether the host is there; blocks for a fifth of a second if not. A pause of this process makes
   * it later, not wrong: what came meanwhile is with the kernel.
   */
  public static boolean answers(InetSocketAddress door) {
    var knocks = new ArrayList<SocketChannel>();
    try {
      for (long latestNs = 0; ; LockSupport.parkNanos(LOOK_NS)) {
        final long sinceNs = System.nanoTime() - latestNs; // before the look at the answers
        for (var knock : knocks) {
          if (answered(knock)) {
            return true;
          }
        }
        if (knocks.size() == KNOCKS && sinceNs > PATIENCE_NS) {
          return false;
        }
        if (knocks.isEmpty() || knocks.size() < KNOCKS && sinceNs > GAP_NS) {
          knocks.add(SocketChannel.open());
          knocks.getLast().configureBlocking(false);
          latestNs = System.nanoTime();
          if (begun(knocks.getLast(), door)) {
            return true;
          }
        }
      }
    } catch (IOException unable) {
      return true; // no more files, say: this host can say nothing of that one
    } finally {
      knocks.forEach(HostCheck::close);
    }
  }

  private static boolean begun(SocketChannel knock, InetSocketAddress door) {
    try {
      return knock.connect(door);
    } catch (ConnectException refused) {
      return true;
    } catch (IOException noWay) {
      return false;
    }
  }

  private static boolean answered(SocketChannel knock) {
    try {
      return knock.isOpen() && knock.finishConnect();
    } catch (ConnectException refused) {
      return true;
    } catch (IOException noWay) {
      return false; // its network says that there is no such host
    }
  }

  private static void close(SocketChannel channel) {
    try {
      channel.close();
    } catch (IOException gone) {
      // nothing was sent
    }
  }
}
