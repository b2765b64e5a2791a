package dev.muster.worker.link;

import dev.muster.protocol.frame.FrameDecoder;
import dev.muster.protocol.frame.Frames;
import dev.muster.protocol.frame.MalformedFrameException;
import dev.muster.protocol.message.Message;
import dev.muster.protocol.message.ToMasters;
import dev.muster.protocol.tls.Tls;
import dev.muster.protocol.wire.Handshake;
import dev.muster.protocol.wire.HandshakeException;
import dev.muster.protocol.wire.PackedFrames;
import dev.muster.protocol.wire.WireCodec;
import java.nio.ByteBuffer;
import java.security.cert.Certificate;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.pekko.actor.typed.ActorSystem;

/**
 * One TCP connection between an agent and the master: the handshake, then messages. Nothing is
 * decoded before the peer is proved. Bytes come in on one thread at a time; {@link #send} and
 * {@link #close} from any thread. It ends once, with one reason.
 */
final class Link {
  /** What becomes of a link's messages; told by the link's own threads, so it must not block. */
  interface Owner {
    void proved(Link link);

    void received(Link link, Message message);

    /** Exactly once, also when the peer was never proved. */
    void closed(Link link, String reason);
  }

  private static final WireCodec CODEC = new WireCodec();

  private final Handshake handshake;
  private final Owner owner;
  private final FrameDecoder decoder = new FrameDecoder(Handshake.MAX_BYTES);
  private final AtomicBoolean closed = new AtomicBoolean();
  private final FrameSink outbound;
  private volatile boolean proved;
  private volatile Exception failure; // null: none
  private volatile boolean served;
  private volatile boolean ofMaster;
  private volatile boolean relayed;
  private volatile boolean heard;
  private volatile boolean left; // the other end
  private byte[] sentBase = PackedFrames.NO_BASE; // guarded as the encoder of commands is
  private byte[] receivedBase = PackedFrames.NO_BASE;

  /** Creates the link of a connection that calls {@link #onBytes} and {@link #onEnd}. */
  Link(
      ActorSystem<?> system,
      Handshake handshake,
      LinkLimits limits,
      Owner owner,
      FrameSink outbound) {
    this.handshake = handshake;
    this.owner = owner;
    this.outbound = outbound;
    system
        .scheduler()
        .scheduleOnce(limits.handshake(), () -> expireHandshake(limits), system.executionContext());
  }

  /** Called once, by the end that connects. */
  void beginHandshake() {
    handshake.start().ifPresent(this::offer);
  }

  /** Loses the message when the link is not proved yet or closed already. */
  void send(Message message) {
    if (proved && !closed.get()) {
      var bytes = CODEC.encode(message);
      // Raft shares this link with reports of every rank, which are far quicker packed than
      // encrypted.
      boolean packs = message instanceof ToMasters && bytes.length >= PackedFrames.LARGE_BYTES;
      offer(packs ? PackedFrames.pack(PackedFrames.NO_BASE, bytes) : bytes);
    }
  }

  /** Sends a command of the master, with the encoder that all its links share. */
  void send(Message command, CommandEncoder encoder) {
    if (proved && !closed.get()) {
      var encoded = encoder.encode(command, sentBase);
      sentBase = encoded.base();
      offerFrame(encoded.frame());
    }
  }

  boolean proved() {
    return proved;
  }

  /** Whether the handshake failed for what the ends said, not for the connection (definite). */
  boolean refused() {
    return failure instanceof HandshakeException;
  }

  /** Returns the error of the connection or the handshake that has ended it; null if none has. */
  Exception failure() {
    return failure;
  }

  /** Whether the other end came for something else than a link, and has it. */
  boolean served() {
    return served;
  }

  /** Whether the other end has shown a master's certificate. */
  boolean ofMaster() {
    return ofMaster;
  }

  /** The connection is Artery's ({@link ArteryRelay}), so no handshake will come. */
  void relayed() {
    relayed = true;
  }

  boolean isRelayed() {
    return relayed;
  }

  /** Something came, whatever it is. */
  void heard() {
    heard = true;
  }

  /** Whether the other end has left without a word: it wanted to know if this host is there. */
  boolean knocked() {
    return left && !heard;
  }

  /** What the other end has shown, before its first bytes. */
  void shown(Certificate certificate) {
    ofMaster = Tls.isMaster(certificate);
  }

  /** Sends what is queued, then closes; the peer gets a moment to take it. */
  void close(String reason) {
    end(reason);
    outbound.complete();
  }

  private void abort(String reason) {
    end(reason);
    outbound.abort();
  }

  private void end(String reason) {
    if (closed.compareAndSet(false, true)) {
      owner.closed(this, reason);
    }
  }

  private void expireHandshake(LinkLimits limits) {
    if (!proved && !relayed && !closed.get()) {
      abort("handshake not finished in time: limitMs=" + limits.handshake().toMillis());
    }
  }

  private void offer(byte[] payload) {
    offerFrame(Frames.encode(payload));
  }

  private void offerFrame(byte[] frame) {
    if (!outbound.offer(frame)) {
      abort("peer does not read: " + outbound.full());
    }
  }

  void onBytes(ByteBuffer bytes) {
    try {
      frames(bytes);
    } catch (HandshakeException unproved) {
      failure = unproved;
      unproved.reply().ifPresent(this::offer);
      close("handshake failed: " + unproved.getMessage());
    } catch (MalformedFrameException malformed) {
      close(malformed.getMessage());
    }
  }

  private void frames(ByteBuffer in) throws HandshakeException, MalformedFrameException {
    for (var frame = decoder.next(in);
        frame.isPresent() && !closed.get();
        frame = decoder.next(in)) {
      if (proved) {
        owner.received(this, CODEC.decodeMessage(unpacked(frame.get())));
      } else {
        prove(frame.get());
      }
    }
  }

  private byte[] unpacked(byte[] frame) throws MalformedFrameException {
    if (!PackedFrames.isPacked(frame)) {
      return frame;
    }
    receivedBase = PackedFrames.unpack(receivedBase, frame);
    return receivedBase;
  }

  private void prove(byte[] frame) throws HandshakeException {
    var step = handshake.onFrame(frame);
    step.reply().ifPresent(this::offer);
    if (step.last()) {
      served = true;
      close("served");
    } else if (step.done()) {
      decoder.maxBytes(Frames.MAX_BYTES);
      proved = true;
      owner.proved(this);
    }
  }

  void onEnd(Exception cause) {
    if (!closed.get()) {
      failure = cause;
    }
    left = true;
    String where = decoder.midFrame() ? " within a frame" : "";
    String when = proved ? "" : " during the handshake; the other end may have another secret";
    end(
        cause == null
            ? "end of stream" + where + when
            : "connection lost" + where + ": " + cause.getMessage());
    outbound.complete();
  }
}
