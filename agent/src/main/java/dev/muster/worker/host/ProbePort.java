package dev.muster.worker.host;

import dev.muster.worker.agent.AgentAction;
import dev.muster.worker.agent.AgentEvent;
import dev.muster.worker.link.HostCheck;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.channels.SocketChannel;
import java.util.function.Consumer;

/**
 * Tells a host that is gone from one that is busy. This port is bound but never listened on, so no
 * other process can listen there. The kernel refuses a connection within its round trip, also while
 * every process is stopped, and no answer comes from a host without power or cable.
 */
final class ProbePort implements AutoCloseable {
  private final SocketChannel taken;

  private ProbePort(SocketChannel taken) {
    this.taken = taken;
  }

  /**
   * Takes a free port.
   *
   * @param at an address by which other hosts reach this one
   */
  static ProbePort open(InetAddress at) throws IOException {
    var channel = SocketChannel.open();
    try {
      return new ProbePort(channel.bind(new InetSocketAddress(at, 0)));
    } catch (IOException e) {
      channel.close();
      throw new IOException(
          "cannot take a port: address=" + at.getHostAddress() + " error=" + e.getMessage(), e);
    }
  }

  /** HOST:PORT. */
  String address() throws IOException {
    var address = (InetSocketAddress) taken.getLocalAddress();
    return address.getAddress().getHostAddress() + ":" + address.getPort();
  }

  /** Does not block; the sink is told from a thread of its own. */
  static void knock(AgentAction.Knock order, Consumer<AgentEvent> sink) {
    Thread.ofVirtual()
        .name("knocks")
        .start(() ->
            sink.accept(
                new AgentEvent.Knocked(order.number(), HostCheck.answers(parse(order.door())))));
  }

  private static InetSocketAddress parse(String door) {
    int colon = door.lastIndexOf(':');
    return new InetSocketAddress(
        door.substring(0, colon), Integer.parseInt(door.substring(colon + 1)));
  }

  private static void close(SocketChannel channel) {
    try {
      channel.close();
    } catch (IOException gone) {
      // nothing was sent
    }
  }

  @Override
  public void close() {
    close(taken);
  }
}
