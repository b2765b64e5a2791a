package dev.muster.state.restore;

import java.io.IOException;

/**
 * A source does not have the state that was asked for, whole and undamaged. Definite: the next
 * source of the same step may have it, or an earlier step.
 */
public final class UnusableStateException extends IOException {
  private static final long serialVersionUID = 1;

  /** How what was asked for relates to the tensors of the source. */
  public enum Reason {
    /** It is damaged, or a part of it is missing. */
    UNREADABLE,
    /** The source has no tensor of that name. */
    UNKNOWN_TENSOR,
    /** The source has it with another type or shape. */
    OTHER_TENSOR
  }

  private final Reason reason;

  UnusableStateException(String message) {
    this(Reason.UNREADABLE, message);
  }

  UnusableStateException(Reason reason, String message) {
    super(message);
    this.reason = reason;
  }

  public Reason reason() {
    return reason;
  }
}
