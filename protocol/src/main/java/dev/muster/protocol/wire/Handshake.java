package dev.muster.protocol.wire;

import dev.muster.protocol.RunId;
import dev.muster.protocol.auth.MutualAuth;
import dev.muster.protocol.wire.HandshakeException.Mismatch;
import dev.muster.protocol.wire.HandshakeFrames.Challenge;
import dev.muster.protocol.wire.HandshakeFrames.Hello;
import dev.muster.protocol.wire.HandshakeFrames.Ok;
import dev.muster.protocol.wire.HandshakeFrames.Proof;
import dev.muster.protocol.wire.HandshakeFrames.Refusal;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Optional;

/**
 * One end of the mutual proof that opens every agent link: both ends show that they know the run's
 * secret, without sending it, before a single message is decoded. Pure: bytes in, bytes out; the
 * caller owns the socket, the time limit and the frame limit {@link #MAX_BYTES}. One thread, one
 * connection, used once.
 *
 * <pre>
 *   client → server   hello      magic, version, run id, client nonce
 *   server → client   challenge  magic, version, server nonce, HMAC(secret, "server" | version | run id | both nonces)
 *   client → server   proof      HMAC(secret, "client" | version | run id | both nonces)
 *   server → client   ok         or a refusal with the server's version and a code, at any point
 * </pre>
 *
 * {@link MutualAuth} computes and checks the HMACs. It proves who opened the stream, not what
 * follows: on a network that others can write to, the link needs TLS.
 */
public sealed interface Handshake {
  /** Frame limit until {@link Step#done}. */
  int MAX_BYTES = 256;

  int NONCE_BYTES = MutualAuth.NONCE_BYTES;

  /** First frame of this end; only a client has one. Call it once, before any {@link #onFrame}. */
  Optional<byte[]> start();

  /**
   * Takes one frame of the peer.
   *
   * @throws HandshakeException the peer is not of this run, or this end is finished already
   */
  Step onFrame(byte[] frame) throws HandshakeException;

  /**
   * What to do after a frame.
   *
   * @param reply to send now
   * @param done the peer is proved; messages may follow
   * @param last the peer has what it came for: close once the reply is sent
   */
  record Step(Optional<byte[]> reply, boolean done, boolean last) {
    Step(Optional<byte[]> reply, boolean done) {
      this(reply, done, false);
    }
  }

  /** Gives certificates. */
  @FunctionalInterface
  interface Desk {
    /** Whether it knows the tokens in force; else whoever shows one has to come again. */
    default boolean isOpen() {
      return true;
    }

    /**
     * Whom to let in.
     *
     * @param token what the peer knows; null: it has a certificate, and wants a newer one
     * @param publicKey to be certified
     * @return what to send; empty: not with this token
     */
    Optional<byte[]> admit(byte[] token, byte[] publicKey);
  }

  /** Asks for a certificate, in the first and only frame of a connection within TLS. */
  static byte[] join(byte[] token, byte[] publicKey) {
    return HandshakeFrames.encode(new HandshakeFrames.Join(token, publicKey));
  }

  /**
   * Why the other end did not give one.
   *
   * @return empty: this is no refusal
   */
  static Optional<String> refusal(byte[] frame) {
    try {
      return HandshakeFrames.decode(frame) instanceof Refusal refusal
          ? Optional.of("refused by the master: " + refusal.explained())
          : Optional.empty();
    } catch (HandshakeException other) {
      return Optional.empty();
    }
  }

  /** Whether a refusal is for now only, and the same may be asked again. */
  static boolean isForNow(byte[] frame) {
    try {
      return HandshakeFrames.decode(frame) instanceof Refusal refusal
          && refusal.code() == Refusal.LATER;
    } catch (HandshakeException other) {
      return false;
    }
  }

  /** Binds the proofs to this version and run. Only this protocol has an empty magic. */
  private static MutualAuth auth(RunId run, byte[] secret) {
    var name = run.name().getBytes(StandardCharsets.US_ASCII);
    var context = ByteBuffer.allocate(Integer.BYTES + 1 + name.length);
    context.putInt(WireCodec.VERSION).put((byte) name.length).put(name);
    return new MutualAuth(Secret.of(secret).bytes(), Secret.BYTES, new byte[0], context.array());
  }

  private static byte[] checkedNonce(byte[] nonce) {
    if (nonce.length != NONCE_BYTES) {
      throw new IllegalArgumentException(
          "bad nonce: expectedBytes=" + NONCE_BYTES + " actualBytes=" + nonce.length);
    }
    return nonce.clone();
  }

  /** The end that connects: an agent. */
  final class Client implements Handshake {
    private enum State {
      EXPECTS_CHALLENGE,
      EXPECTS_OK,
      OVER
    }

    private final MutualAuth auth;
    private final Hello hello;
    private State state = State.EXPECTS_CHALLENGE;

    /**
     * Both arrays are copied.
     *
     * @param nonce fresh for every connection, {@link Secret#nonce()}
     */
    public Client(RunId run, byte[] secret, byte[] nonce) {
      this.auth = auth(run, secret);
      this.hello = new Hello(WireCodec.VERSION, run, checkedNonce(nonce));
    }

    @Override
    public Optional<byte[]> start() {
      return Optional.of(HandshakeFrames.encode(hello));
    }

    @Override
    public Step onFrame(byte[] bytes) throws HandshakeException {
      var expected = state;
      state = State.OVER;
      var frame = HandshakeFrames.decode(bytes);
      if (frame instanceof Refusal refusal) {
        throw new HandshakeException(
            "refused by the master: " + refusal.explained(), refusal.mismatch());
      }
      if (expected == State.EXPECTS_CHALLENGE && frame instanceof Challenge challenge) {
        return proof(challenge);
      }
      if (expected == State.EXPECTS_OK && frame instanceof Ok) {
        return new Step(Optional.empty(), true);
      }
      throw HandshakeFrames.unexpected(expected, frame);
    }

    private Step proof(Challenge challenge) throws HandshakeException {
      if (challenge.version() != WireCodec.VERSION) {
        throw new HandshakeException(
            HandshakeFrames.versions(challenge.version()), Mismatch.VERSION);
      }
      var proofs = auth.asClient(hello.nonce(), challenge.nonce());
      if (!proofs.accepts(challenge.proof())) {
        throw new HandshakeException(
            "the master does not know the secret of this run: run=" + hello.run(), Mismatch.SECRET);
      }
      state = State.EXPECTS_OK;
      var mine = new Proof(proofs.own());
      return new Step(Optional.of(HandshakeFrames.encode(mine)), false);
    }
  }

  /** The end that listens: the master. */
  final class Server implements Handshake {
    private enum State {
      EXPECTS_HELLO,
      EXPECTS_PROOF,
      OVER
    }

    private final RunId run;
    private final MutualAuth auth;
    private final byte[] nonce;
    private State state = State.EXPECTS_HELLO;
    private MutualAuth.Proofs proofs;

    /**
     * Both arrays are copied.
     *
     * @param nonce fresh for every connection, {@link Secret#nonce()}
     */
    public Server(RunId run, byte[] secret, byte[] nonce) {
      this.run = run;
      this.auth = auth(run, secret);
      this.nonce = checkedNonce(nonce);
    }

    @Override
    public Optional<byte[]> start() {
      return Optional.empty();
    }

    @Override
    public Step onFrame(byte[] bytes) throws HandshakeException {
      var expected = state;
      state = State.OVER;
      var frame = HandshakeFrames.decode(bytes);
      if (expected == State.EXPECTS_HELLO && frame instanceof Hello first) {
        return challenge(first);
      }
      if (expected == State.EXPECTS_PROOF && frame instanceof Proof proof) {
        return ok(proof);
      }
      throw HandshakeFrames.unexpected(expected, frame);
    }

    private Step challenge(Hello first) throws HandshakeException {
      if (first.version() != WireCodec.VERSION) {
        throw refused(Refusal.VERSION, HandshakeFrames.versions(first.version()));
      }
      if (!first.run().equals(run)) {
        throw refused(
            Refusal.RUN, "another run: expected=" + run + " actual=" + first.run(), first.run());
      }
      proofs = auth.asServer(nonce, first.nonce());
      state = State.EXPECTS_PROOF;
      var challenge = new Challenge(WireCodec.VERSION, nonce, proofs.own());
      return new Step(Optional.of(HandshakeFrames.encode(challenge)), false);
    }

    private Step ok(Proof proof) throws HandshakeException {
      if (!proofs.accepts(proof.proof())) {
        throw refused(Refusal.PROOF, "the agent does not know the secret of this run: run=" + run);
      }
      return new Step(Optional.of(HandshakeFrames.encode(new Ok())), true);
    }

    private static HandshakeException refused(byte code, String reason) {
      return refused(code, reason, null);
    }

    private static HandshakeException refused(byte code, String reason, RunId otherRun) {
      var refusal = new Refusal(WireCodec.VERSION, code);
      return new HandshakeException(
          reason, refusal.mismatch(), HandshakeFrames.encode(refusal), otherRun);
    }
  }

  /**
   * The end that listens within TLS. Who has shown no certificate may ask for one, and nothing
   * else.
   */
  final class Gate implements Handshake {
    private final Server next;
    private final Desk desk;
    private volatile boolean certified;

    public Gate(Server next, Desk desk) {
      this.next = next;
      this.desk = desk;
    }

    /** The peer has shown a certificate of this run. */
    public void certified() {
      certified = true;
    }

    @Override
    public Optional<byte[]> start() {
      return next.start();
    }

    @Override
    public Step onFrame(byte[] bytes) throws HandshakeException {
      if (HandshakeFrames.decode(bytes) instanceof HandshakeFrames.Join join) {
        if (!certified && !desk.isOpen()) {
          throw Server.refused(Refusal.LATER, "the tokens in force are not known here yet");
        }
        var admitted = desk.admit(certified ? null : join.token(), join.publicKey());
        if (admitted.isEmpty()) {
          throw Server.refused(Refusal.TOKEN, "a token that is not in force");
        }
        return new Step(admitted, false, true);
      }
      if (!certified) {
        throw Server.refused(Refusal.CERTIFICATE, "no certificate");
      }
      return next.onFrame(bytes);
    }
  }
}
