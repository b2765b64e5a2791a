package dev.muster.worker.link;

import dev.muster.protocol.tls.Tls;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Optional;
import java.util.function.Supplier;
import javax.net.ssl.SSLContext;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.stream.BoundedSourceQueue;
import org.apache.pekko.stream.QueueOfferResult;
import org.apache.pekko.stream.javadsl.Keep;
import org.apache.pekko.stream.javadsl.Sink;
import org.apache.pekko.stream.javadsl.Source;
import org.apache.pekko.stream.javadsl.Tcp;
import org.apache.pekko.util.ByteString;

/**
 * Lets Pekko's Artery share a master's port, so that a firewall needs no second rule. If a peer has
 * shown a master's certificate and begins like Artery, its bytes go to the Artery that listens on
 * loopback, and none to the link. Artery never answers on a connection that it has accepted.
 */
final class ArteryRelay {
  /** As the length of a link's first frame, these bytes would be far above the limit. */
  private static final ByteString MAGIC = ByteString.fromString("PEKK");

  /** Members exchange heartbeats every few seconds, so the host of a silent one is gone. */
  private static final Duration SILENCE = Duration.ofMinutes(1);

  private static final int QUEUED_RECORDS = 1024;

  private final ActorSystem<?> system;
  private final SSLContext tls;
  private final Link link;
  private final SelectorConnection connection;
  private final Supplier<Optional<InetSocketAddress>> artery;
  private final Runnable recognized;
  private boolean begun;
  private boolean relays;
  private BoundedSourceQueue<ByteString> queue; // null unless Artery was listening

  /**
   * Creates the relay of one accepted connection.
   *
   * @param artery returns where Artery listens now, if it does
   * @param recognized run if the connection turns out to be Artery's
   */
  ArteryRelay(
      ActorSystem<?> system,
      SSLContext tls,
      Link link,
      SelectorConnection connection,
      Supplier<Optional<InetSocketAddress>> artery,
      Runnable recognized) {
    this.system = system;
    this.tls = tls;
    this.link = link;
    this.connection = connection;
    this.artery = artery;
    this.recognized = recognized;
  }

  /** Returns whether these decrypted bytes are Artery's, and passes them on if so. */
  boolean takes(ByteBuffer plain) {
    if (begun && !relays) {
      return false;
    }
    var bytes = ByteString.fromByteBuffer(plain.duplicate());
    if (!begun) {
      begun = true;
      relays = link.ofMaster() && bytes.take(MAGIC.length()).equals(MAGIC);
      if (relays) {
        link.relayed();
        recognized.run();
        artery.get().ifPresent(this::connect);
      }
    }
    if (relays && (queue == null || queue.offer(bytes) != QueueOfferResult.enqueued())) {
      link.close("this master's cluster member does not take the connection");
    }
    return relays;
  }

  private void connect(InetSocketAddress target) {
    var running =
        Source.<ByteString>queue(QUEUED_RECORDS)
            .idleTimeout(SILENCE)
            .via(connection.cut())
            .via(Tcp.get(system).outgoingConnectionWithTls(target, () -> Tls.client(tls)))
            .via(connection.cut())
            .toMat(Sink.ignore(), Keep.both())
            .run(system);
    queue = running.first();
    running.second().whenComplete((_, _) -> link.close("the connection to Artery has ended"));
  }
}
