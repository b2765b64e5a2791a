package dev.muster.state.model;

import java.io.IOException;

/** One model of a sound checkpoint cannot be made whole. The message follows "because". */
final class UnexportableException extends IOException {
  private static final long serialVersionUID = 1L;

  UnexportableException(String reason) {
    super(reason);
  }
}
