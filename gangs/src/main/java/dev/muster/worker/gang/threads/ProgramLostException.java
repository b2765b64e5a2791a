package dev.muster.worker.gang.threads;

/** A program ended before all of its stages were computed; the message says why. */
public final class ProgramLostException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  ProgramLostException(String why) {
    super(why);
  }
}
