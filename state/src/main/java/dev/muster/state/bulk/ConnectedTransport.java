package dev.muster.state.bulk;

import dev.muster.collectives.line.PeerSocket;
import dev.muster.state.bulk.TransferException.Kind;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.channels.SocketChannel;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import javax.net.ssl.SSLContext;

/** TCP connections, and on each a carrier for its blocks. */
final class ConnectedTransport implements BulkTransport {
  private final Opening opening;
  private final BulkLimits limits;
  private final SSLContext tls;
  private final Carrier.Factory carriers;
  private final CarrierSwitch aeron;
  private final Runnable release;
  private final Set<Listener> servers = ConcurrentHashMap.newKeySet();
  private final Set<ClientConnection> connections = ConcurrentHashMap.newKeySet();

  ConnectedTransport(byte[] key, BulkLimits limits, Carrier.Factory carriers) {
    this(key, limits, carriers, () -> {});
  }

  /** Not encrypted. */
  ConnectedTransport(byte[] key, BulkLimits limits, Carrier.Factory carriers, Runnable release) {
    this(key, limits, null, carriers, release);
  }

  /** With what the carriers need, to be closed last. */
  ConnectedTransport(
      byte[] key, BulkLimits limits, SSLContext tls, Carrier.Factory carriers, Runnable release) {
    this(key, limits, tls, carriers, CarrierSwitch.UNAVAILABLE, release);
  }

  /** With connections that may switch to Aeron. */
  ConnectedTransport(
      byte[] key,
      BulkLimits limits,
      SSLContext tls,
      Carrier.Factory carriers,
      CarrierSwitch aeron,
      Runnable release) {
    this.aeron = aeron;
    this.tls = tls;
    this.release = release;
    this.opening = new Opening(key);
    this.limits = limits;
    this.carriers = carriers;
  }

  @Override
  public BulkServer serve(InetSocketAddress address, BulkHandler handler) throws IOException {
    var listener =
        new Listener(
            address,
            limits,
            tls,
            link ->
                new ServerConnection(link, opening, carriers, aeron, limits.blockBytes(), handler),
            servers::remove);
    servers.add(listener);
    listener.start();
    return listener;
  }

  @Override
  public BulkConnection connectAeron(InetSocketAddress address, Duration stall)
      throws TransferException {
    var connection = connect(address);
    connection.switchCarrier(aeron, stall);
    return connection;
  }

  @Override
  public ClientConnection connect(InetSocketAddress address) throws TransferException {
    var link = dial(address);
    try {
      opening.client(link);
      var connection =
          new ClientConnection(link, carriers.of(link), limits.blockBytes(), connections::remove);
      connections.add(connection);
      return connection;
    } catch (TransferException | RuntimeException e) {
      link.close();
      throw e;
    }
  }

  private Link dial(InetSocketAddress address) throws TransferException {
    SocketChannel channel = null;
    try {
      channel = SocketChannel.open();
      channel
          .socket()
          .connect(address, (int) Math.min(Integer.MAX_VALUE, limits.silence().toMillis()));
      return new Link(PeerSocket.client(channel, tls), limits.silence());
    } catch (IOException e) {
      closeQuietly(channel);
      throw TransferException.of(Kind.LOST, "cannot connect: peer=" + address + " error=" + e, e);
    }
  }

  private static void closeQuietly(SocketChannel channel) {
    try {
      if (channel != null) {
        channel.close();
      }
    } catch (IOException e) {
      // never connected
    }
  }

  @Override
  public void close() {
    servers.forEach(Listener::close);
    connections.forEach(ClientConnection::closeAndWait);
    release.run();
  }
}
