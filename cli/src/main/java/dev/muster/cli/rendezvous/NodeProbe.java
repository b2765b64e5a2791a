package dev.muster.cli.rendezvous;

import java.io.Closeable;
import java.io.IOException;
import java.net.BindException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Supplier;

/**
 * The port at which a node's {@code muster run} shows that it lives. It reads nothing, and writes
 * two lines that hold no secret: {@code INSTANCE PHASE HAS_LEADER}, and its {@link Bulletin} as
 * {@code VERSION,ROLL_CALLS}. Released versions expect exactly two blanks.
 */
public final class NodeProbe implements Closeable {
  private static final int BACKLOG = 1024;
  private static final long RETRY_NS = 100_000_000L;

  /**
   * Ports are below Linux's ephemeral range, so that no outgoing connection takes the master's
   * while it is unused. A probe port is even and the master's is the next, so two nodes on one host
   * never choose the same.
   */
  private static final int FIRST_PORT = 20_000;

  private static final int PORT_PAIRS = 4_500;
  private static final int TRIES = 100;

  private final ServerSocket server;
  private final int masterPort;
  private final String instance = UUID.randomUUID().toString();
  private volatile Supplier<NodeStatus> status = () -> NodeStatus.ARRIVING;
  private volatile Supplier<Bulletin> bulletin = () -> Bulletin.NONE;

  private NodeProbe(ServerSocket server, int masterPort) {
    this.server = server;
    this.masterPort = masterPort;
  }

  /**
   * Starts to answer at a free port of this address.
   *
   * @param masterPort the port for this node's master; 0 for a free one
   */
  public static NodeProbe open(InetAddress address, int masterPort) throws IOException {
    for (int tries = 1; ; tries++) {
      int port = FIRST_PORT + 2 * ThreadLocalRandom.current().nextInt(PORT_PAIRS);
      try {
        new ServerSocket(port + 1, 1, address).close();
        var server = new ServerSocket(port, BACKLOG, address);
        var probe = new NodeProbe(server, masterPort == 0 ? port + 1 : masterPort);
        Thread.ofPlatform().daemon().name("probe").start(probe::answer);
        return probe;
      } catch (BindException taken) {
        if (tries == TRIES) {
          throw taken;
        }
      }
    }
  }

  NodeAddress as(String name, String launch) {
    var host = server.getInetAddress().getHostAddress();
    return new NodeAddress(name, instance, launch, host, server.getLocalPort(), masterPort);
  }

  void answerWith(Supplier<NodeStatus> current, Supplier<Bulletin> found) {
    bulletin = found;
    status = current;
  }

  private void answer() {
    while (!server.isClosed()) {
      try (var socket = server.accept()) {
        var now = status.get();
        var line = instance + " " + now.phase() + " " + now.hasLeader() + "\n";
        var found = bulletin.get();
        line += found.version() + "," + found.rollCalls() + "\n";
        socket.getOutputStream().write(line.getBytes(StandardCharsets.US_ASCII));
      } catch (IOException closedOrOutOfDescriptors) {
        LockSupport.parkNanos(RETRY_NS);
      }
    }
  }

  /** Asks whether this very process still runs. Takes less than a second. */
  public static Probe ask(NodeAddress node) {
    return ProbeBatch.ask(List.of(node)).getFirst();
  }

  @Override
  public void close() throws IOException {
    server.close();
  }
}
