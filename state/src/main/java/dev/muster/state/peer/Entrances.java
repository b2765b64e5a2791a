package dev.muster.state.peer;

import static java.nio.charset.StandardCharsets.US_ASCII;

import dev.muster.state.bulk.BulkConnection;
import dev.muster.state.bulk.BulkHandler;
import dev.muster.state.bulk.BulkServer;
import dev.muster.state.bulk.BulkTransport;
import dev.muster.state.bulk.Offer;
import dev.muster.state.bulk.Source;
import dev.muster.state.bulk.TransferException;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The further addresses at which a store listens. The store opens an address only when a peer of
 * the run, which has proved itself at the first address, has an interface in the same subnet.
 * Thread-safe.
 */
final class Entrances implements AutoCloseable {
  private static final Logger LOG = LoggerFactory.getLogger(Entrances.class);
  private static final byte[] REQUEST = "entrances".getBytes(US_ASCII);
  private static final int INTERFACES_MAX = 64;
  private static final int OFFERED_MAX = 3; // each one may cost the peer a measurement

  /** A peer's interfaces, apart from the one with its first address. */
  record Question(List<HostInterface> interfaces) {}

  /**
   * One further address.
   *
   * @param name of the asking peer's interface that leads there
   * @param megabits the speed of the slower end; 0: unknown
   */
  record Entrance(String name, String address, int port, long megabits) {
    InetSocketAddress socket() {
      return new InetSocketAddress(InetAddress.ofLiteral(address), port);
    }
  }

  /**
   * A store's answer.
   *
   * @param megabits the speed of the interface with its first address; 0: unknown
   */
  record Answer(String node, long megabits, List<Entrance> entrances) {}

  private final BulkTransport transport;
  private final BulkHandler handler;
  private final String node;
  private final InetAddress first;
  private final Supplier<List<HostInterface>> interfaces;
  private final Map<String, BulkServer> servers = new HashMap<>(); // by address
  private boolean closed;

  /**
   * Opens nothing yet.
   *
   * @param first the address at which the store listens anyway
   */
  Entrances(
      BulkTransport transport,
      BulkHandler handler,
      String node,
      InetAddress first,
      Supplier<List<HostInterface>> interfaces) {
    this.transport = transport;
    this.handler = handler;
    this.node = node;
    this.first = first;
    this.interfaces = interfaces;
  }

  /** Returns the interface with the first address; empty for a store on loopback. */
  Optional<HostInterface> firstInterface() {
    return interfaces.get().stream().filter(each -> each.ip().equals(first)).findFirst();
  }

  /** Returns the interfaces in other networks than the first address, the fastest first. */
  List<HostInterface> otherInterfaces() {
    return firstInterface().stream()
        .flatMap(own ->
            interfaces.get().stream()
                .filter(each -> !each.name().equals(own.name()) && !each.reaches(own)))
        .sorted(Comparator.comparingLong(HostInterface::megabits).reversed())
        .limit(INTERFACES_MAX)
        .toList();
  }

  /** Asks a peer where it can be reached from these interfaces. */
  static Answer ask(BulkConnection peer, List<HostInterface> interfaces) throws TransferException {
    byte[] json = PeerJson.encode(new Question(interfaces));
    var request = ByteBuffer.allocate(REQUEST.length + json.length).put(REQUEST).put(json);
    return PeerJson.decode(peer.fetch(request.array(), MemorySegment.NULL).header(), Answer.class);
  }

  static boolean asked(byte[] request) {
    return Arrays.mismatch(request, REQUEST) == REQUEST.length;
  }

  Offer answer(byte[] request) throws TransferException {
    byte[] json = Arrays.copyOfRange(request, REQUEST.length, request.length);
    var theirs = PeerJson.decode(json, Question.class).interfaces();
    var offered = new ArrayList<Entrance>();
    for (var own : otherInterfaces()) {
      var peer = theirs.stream().filter(own::reaches).findFirst();
      if (peer.isPresent() && offered.size() < OFFERED_MAX) {
        long megabits = Math.min(own.megabits(), peer.get().megabits());
        listen(own)
            .ifPresent(port ->
                offered.add(new Entrance(peer.get().name(), own.address(), port, megabits)));
      }
    }
    long megabits = firstInterface().map(HostInterface::megabits).orElse(0L);
    return new Offer(
        PeerJson.encode(new Answer(node, megabits, offered)), Source.of(MemorySegment.NULL));
  }

  /** Returns the port. */
  private synchronized Optional<Integer> listen(HostInterface own) {
    try {
      if (!closed && !servers.containsKey(own.address())) {
        servers.put(own.address(), transport.serve(new InetSocketAddress(own.ip(), 0), handler));
      }
    } catch (IOException e) {
      LOG.info("interface {} carries no snapshots: {}", own.name(), e.getMessage());
    }
    return Optional.ofNullable(servers.get(own.address())).map(each -> each.address().getPort());
  }

  @Override
  public void close() {
    List<BulkServer> open;
    synchronized (this) {
      closed = true;
      open = List.copyOf(servers.values());
    }
    open.forEach(BulkServer::close); // outside the lock, since closing waits for the handlers
  }
}
