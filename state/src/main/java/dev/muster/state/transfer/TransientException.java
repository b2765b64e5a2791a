package dev.muster.state.transfer;

import java.io.IOException;

/** A failure that may be over in a few seconds, such as a broken connection or a server error. */
public final class TransientException extends IOException {
  private static final long serialVersionUID = 1;

  /** Creates the exception; the cause may be null. */
  public TransientException(String message, Throwable cause) {
    super(message, cause);
  }
}
