package dev.muster.protocol.wire;

import dev.muster.protocol.RunId;
import dev.muster.protocol.frame.MalformedFrameException;
import java.util.Optional;

/**
 * The peer did not prove that it belongs to this run. Definite: nothing it said was obeyed. Fatal
 * for the connection: send {@link #reply} if there is one, close, log {@link #getMessage}. Never
 * holds the secret or a proof.
 */
public final class HandshakeException extends Exception {
  /** What the two ends disagree on. */
  public enum Mismatch {
    NONE,
    VERSION,
    RUN,
    SECRET
  }

  private final transient byte[] reply;
  private final Mismatch mismatch;
  private final transient RunId otherRun;

  HandshakeException(String reason) {
    this(reason, Mismatch.NONE);
  }

  HandshakeException(String reason, Mismatch mismatch) {
    this(reason, mismatch, null, null);
  }

  HandshakeException(String reason, Mismatch mismatch, byte[] reply, RunId otherRun) {
    super(MalformedFrameException.printable(reason));
    this.mismatch = mismatch;
    this.reply = reply;
    this.otherRun = otherRun;
  }

  public Mismatch mismatch() {
    return mismatch;
  }

  /** The run that the client asked for, if that is why a server refuses it. */
  public Optional<RunId> otherRun() {
    return Optional.ofNullable(otherRun);
  }

  /** Frame that tells the peer why, to be sent before closing; only a server has one. */
  public Optional<byte[]> reply() {
    return Optional.ofNullable(reply);
  }
}
