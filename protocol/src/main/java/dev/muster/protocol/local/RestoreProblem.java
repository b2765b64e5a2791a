package dev.muster.protocol.local;

/**
 * Why a worker cannot restore a saved state. It is a tag in the text of {@link
 * FromWorker.RestoreFailed}, which agents pass on and journals keep: a text without one, as in the
 * journal of an earlier release, is replayed as it was decided then.
 */
public enum RestoreProblem {
  /** The state is intact but does not fit the program; an older one would not fit either. */
  MISMATCH("[mismatch]"),

  /** The state is damaged, incomplete or gone. */
  UNREADABLE("[unreadable]");

  private final String tag;

  RestoreProblem(String tag) {
    this.tag = tag;
  }

  /** Returns the text with this tag. */
  public String tagged(String text) {
    return tag + " " + text;
  }

  /** Returns whether the text has this tag. */
  public boolean isIn(String text) {
    return text.contains(tag);
  }
}
