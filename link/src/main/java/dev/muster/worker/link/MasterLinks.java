package dev.muster.worker.link;

import dev.muster.protocol.RunId;
import dev.muster.protocol.message.Message;
import dev.muster.protocol.message.ToMasters;
import dev.muster.protocol.wire.Handshake;
import dev.muster.protocol.wire.Secret;
import dev.muster.worker.actor.TimerThread;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import org.apache.pekko.actor.typed.ActorSystem;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One master's links to the other masters. Each link carries messages only from this master to the
 * other. A message is lost if there is no link. Any thread.
 */
public final class MasterLinks {
  private static final Logger LOG = LoggerFactory.getLogger(MasterLinks.class);
  private static final Duration RECONNECT_PAUSE = Duration.ofMillis(300);
  private static final Duration HEARTBEAT = Duration.ofSeconds(1);
  private static final Duration SILENCE = Duration.ofSeconds(4);
  private static final int PART_BYTES = 1 << 20;
  private static final ToMasters.Part ALIVE =
      new ToMasters.Part(ToMasters.Subject.LIFE, true, new byte[0]);

  private final ActorSystem<?> system;
  private final LinkIdentity identity;
  private final long round;
  private final Function<String, Optional<String>> addresses;
  private final Map<String, Peer> peers = new HashMap<>();
  private final TimerThread heartbeats = new TimerThread("link-heartbeat");
  private volatile boolean closed;

  private MasterLinks(
      ActorSystem<?> system,
      LinkIdentity identity,
      long round,
      Function<String, Optional<String>> addresses) {
    this.system = system;
    this.identity = identity;
    this.round = round;
    this.addresses = addresses;
  }

  /**
   * Connects to the other masters in the background, and again whenever a link is lost.
   *
   * @param round is sent with every message, for {@link #ofOwnRound}; 0 unless the run is a named
   *     one
   * @param addresses returns the HOST:PORT of a seat, or nothing; asked before every attempt
   */
  public static MasterLinks start(
      ActorSystem<?> system,
      LinkIdentity identity,
      List<String> others,
      long round,
      Function<String, Optional<String>> addresses) {
    var links = new MasterLinks(system, identity, round, addresses);
    others.forEach(address -> links.peers.put(address, links.new Peer(address)));
    system.getWhenTerminated().thenRun(() -> links.close("this master ends"));
    links.peers.values().forEach(Peer::connect);
    return links;
  }

  /** Returns whether the run has no other master. */
  public boolean isEmpty() {
    return peers.isEmpty();
  }

  /** Sends a message to one master. */
  public void say(String address, ToMasters.Subject subject, byte[] whole) {
    var peer = peers.get(address);
    if (peer != null) {
      peer.say(subject, withRound(whole));
    }
  }

  /** Sends a message to all other masters. */
  public void say(ToMasters.Subject subject, byte[] whole) {
    var marked = withRound(whole);
    peers.values().forEach(peer -> peer.say(subject, marked));
  }

  private byte[] withRound(byte[] whole) {
    return round == 0
        ? whole
        : ByteBuffer.allocate(Long.BYTES + whole.length).putLong(round).put(whole).array();
  }

  /**
   * Returns another master's message; empty if that master belongs to another round. Such a master
   * still has the run's certificates, and the address that it knows may be this master's by now.
   */
  public Optional<byte[]> ofOwnRound(byte[] received) {
    if (round == 0) {
      return Optional.of(received);
    }
    return received.length >= Long.BYTES && ByteBuffer.wrap(received).getLong() == round
        ? Optional.of(Arrays.copyOfRange(received, Long.BYTES, received.length))
        : Optional.empty();
  }

  /** Whether the hosts of all other masters are up, and no master runs there. */
  public boolean nobodyListens() {
    return !peers.isEmpty() && peers.values().stream().allMatch(Peer::gone);
  }

  /**
   * Returns, by address, how other masters differ from this one so that they cannot connect. An
   * entry stays until a link to that address succeeds.
   *
   * @param otherRun see {@link LinkServer#otherRun}
   */
  public Map<String, String> mismatches(Optional<RunId> otherRun) {
    var found = new HashMap<String, String>();
    peers.forEach((address, peer) ->
        LinkMismatch.of(peer.mismatch, identity.run(), otherRun)
            .ifPresent(difference -> found.put(address, difference)));
    return found;
  }

  /** Sends the queued messages, then ends the links. */
  public void close(String reason) {
    closed = true;
    peers.values().forEach(peer -> peer.close(reason));
  }

  private void later(Duration pause, Runnable task) {
    system.scheduler().scheduleOnce(pause, task, system.executionContext());
  }

  private final class Peer implements Link.Owner {
    private final String address;
    private Link link; // null: none, or not proved yet
    private String lastFailure = "";
    private volatile InetSocketAddress tried; // by the latest attempt
    private volatile Exception mismatch; // null: none since the last link
    private boolean gone; // a connection was refused, and none has succeeded since

    Peer(String address) {
      this.address = address;
    }

    void connect() {
      if (closed) {
        return;
      }
      var target = addresses.apply(address).map(SeveralMasters::address).orElse(null);
      if (target == null || !target.equals(tried)) {
        mismatch = null;
      }
      if (target == null || target.isUnresolved()) {
        again(target == null ? "the seat is vacant" : "unknown host");
        return;
      }
      tried = target;
      var handshake =
          new Handshake.Client(identity.run(), identity.secret().bytes(), Secret.nonce());
      var limits = LinkLimits.ENCRYPTED;
      var socket = new OutgoingConnection(target, identity.tls(), limits, SILENCE);
      socket.open(system, new Link(system, handshake, limits, this, socket), () -> {});
    }

    synchronized void say(ToMasters.Subject subject, byte[] whole) {
      var by = link;
      int from = 0;
      do { // the lock keeps the parts together; a link that is full ends meanwhile
        int to = Math.min(whole.length, from + PART_BYTES);
        if (by != null) {
          by.send(
              new ToMasters.Part(subject, to == whole.length, Arrays.copyOfRange(whole, from, to)));
        }
        from = to;
      } while (from < whole.length);
    }

    synchronized boolean gone() {
      return gone;
    }

    synchronized void close(String reason) {
      if (link != null) {
        link.close(reason);
      }
    }

    private synchronized void sendHeartbeats(Link current) {
      if (link == current) {
        link.send(ALIVE);
        heartbeats.schedule(system, HEARTBEAT, () -> sendHeartbeats(current));
      }
    }

    @Override
    public void proved(Link proved) {
      synchronized (this) {
        link = proved;
        gone = false;
        mismatch = null;
        lastFailure = "";
      }
      LOG.info("connected to another master: address={}", address);
      sendHeartbeats(proved);
    }

    @Override
    public void received(Link from, Message message) {
      // any message only shows that the other master is alive
    }

    @Override
    public void closed(Link ended, String reason) {
      synchronized (this) {
        link = null;
        gone = String.valueOf(ended.failure()).contains("Connection refused");
      }
      failed(ended.failure());
      again(reason);
    }

    private void failed(Exception cause) {
      var difference = LinkMismatch.of(cause, identity.run(), Optional.empty());
      if (difference.isPresent()) {
        if (mismatch == null) {
          LOG.warn("master {} does not match: {}", address, difference.get());
        }
        mismatch = cause;
      }
    }

    private void again(String reason) {
      if (!closed) {
        synchronized (this) {
          if (!reason.equals(lastFailure)) {
            LOG.info("no link to another master: address={} reason={}", address, reason);
            lastFailure = reason;
          }
        }
        later(RECONNECT_PAUSE, this::connect);
      }
    }
  }
}
