package dev.muster.master.wiring;

/** A master of several waits no longer for the others; says why, and what can be done. */
public final class QuorumLostException extends RuntimeException {
  private static final long serialVersionUID = 1;

  QuorumLostException(String reason) {
    super(reason);
  }
}
