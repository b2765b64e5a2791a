package dev.muster.worker.link;

import dev.muster.protocol.NodeId;
import dev.muster.protocol.PeerId;
import dev.muster.protocol.RunId;
import dev.muster.protocol.message.Message;
import dev.muster.protocol.message.ToMasters;
import dev.muster.protocol.tls.Tls;
import dev.muster.protocol.wire.Handshake;
import dev.muster.protocol.wire.Secret;
import dev.muster.worker.actor.Transport;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.BiConsumer;
import java.util.function.Supplier;
import org.apache.pekko.Done;
import org.apache.pekko.actor.typed.ActorSystem;

/**
 * The master's end of the agent links: accepts connections, lets each prove itself, and routes
 * messages by node. At most one live link per node; a newer one that registers replaces the older,
 * unless that belongs to another agent which still sends heartbeats ({@link NameHolder}). It is the
 * master's {@link Transport}.
 */
public final class LinkServer implements NodeLinks {
  private final SelectorListener listener;
  private final Registry registry;

  private LinkServer(SelectorListener listener, Registry registry) {
    this.listener = listener;
    this.registry = registry;
  }

  /**
   * Listens; the stage fails when the address cannot be used, for example because the port is taken
   * (definite).
   *
   * @param address port 0 takes any free port
   * @throws IllegalArgumentException a network address, and the identity has no TLS
   */
  public static CompletionStage<LinkServer> bind(
      ActorSystem<?> system,
      InetSocketAddress address,
      LinkIdentity identity,
      LinkLimits limits,
      LinkHandler handler) {
    return bind(system, address, identity, limits, handler, null);
  }

  /**
   * Binds the server for one of several masters.
   *
   * @param masters receives the other masters' messages; null: there are none
   */
  public static CompletionStage<LinkServer> bind(
      ActorSystem<?> system,
      InetSocketAddress address,
      LinkIdentity identity,
      LinkLimits limits,
      LinkHandler handler,
      BiConsumer<ToMasters.Subject, byte[]> masters) {
    return bind(system, address, identity, limits, handler, masters, Optional::empty);
  }

  /**
   * Binds the server for a master whose port also takes the connections of Pekko's Artery.
   *
   * @param artery returns where Artery listens on loopback, if it does
   */
  public static CompletionStage<LinkServer> bind(
      ActorSystem<?> system,
      InetSocketAddress address,
      LinkIdentity identity,
      LinkLimits limits,
      LinkHandler handler,
      BiConsumer<ToMasters.Subject, byte[]> masters,
      Supplier<Optional<InetSocketAddress>> artery) {
    if (identity.tls() == null) {
      requireLoopback(address);
    }
    var registry = new Registry(limits, handler, masters);
    var tls = identity.tls();
    BiConsumer<SelectorConnection, InetSocketAddress> accept =
        (connection, peer) -> {
          var proof =
              new Handshake.Server(identity.run(), identity.secret().bytes(), Secret.nonce());
          var gate = new Handshake.Gate(proof, identity.desk());
          var link =
              new Link(
                  system,
                  tls == null ? proof : gate,
                  limits,
                  registry.owner(peer.toString()),
                  connection);
          var relay =
              new ArteryRelay(system, tls, link, connection, artery, () -> registry.ofMaster(link));
          connection.serve(
              link,
              tls == null ? null : () -> Tls.serverOfStrangers(tls),
              shown -> {
                link.shown(shown);
                gate.certified();
              },
              relay::takes);
          registry.admit(link, peer.getAddress());
        };
    try {
      var listener =
          new SelectorListener(
              address,
              limits,
              accept,
              broken ->
                  system
                      .executionContext()
                      .execute(() -> {
                        // Pekko logs such an error and ends the process, as it does if a stream
                        // meets one.
                        throw new InternalError("the thread of the agent links has failed", broken);
                      }));
      system.getWhenTerminated().thenRun(listener::close);
      return CompletableFuture.completedStage(new LinkServer(listener, registry));
    } catch (IOException unusable) {
      return CompletableFuture.failedStage(unusable);
    }
  }

  /** Where it listens, with the real port. */
  public InetSocketAddress address() {
    return listener.address();
  }

  @Override
  public void send(PeerId to, Message message) {
    registry.send(to, message);
  }

  @Override
  public void disconnect(NodeId node, String reason) {
    registry.disconnect(node, reason);
  }

  /**
   * Asks agents to keep {@link StandbyLinks} if there are many.
   *
   * @param nodes how many are expected
   */
  public void offerStandbyLinks(int nodes) {
    registry.offerStandbyLinks(nodes);
  }

  /** Also keeps the standby links alive, if it is called at least once a second. */
  @Override
  public void announce(String leader) {
    registry.announce(leader);
  }

  /** The name of another run, if a master with this run's certificates connected under it. */
  public Optional<RunId> otherRun() {
    return registry.otherRun();
  }

  /** Stops listening and closes every link. */
  public CompletionStage<Done> close(String reason) {
    registry.closeAll(reason);
    return listener.close();
  }

  /**
   * Refuses an address that other hosts can reach.
   *
   * @throws IllegalArgumentException a network address or an unknown host; one sentence
   */
  public static void requireLoopback(InetSocketAddress address) {
    if (address.isUnresolved()) {
      throw new IllegalArgumentException("unknown host: host=" + address.getHostString());
    }
    if (!address.getAddress().isLoopbackAddress()) {
      throw new IllegalArgumentException(
          "refusing to listen on a network address without TLS: expected=loopback actual="
              + address.getAddress().getHostAddress()
              + "; let the run make its certificates: muster master --listen");
    }
  }
}
