package dev.muster.protocol.local;

import java.util.Optional;

/**
 * Why a worker cannot restore a saved state. It is a tag in the text of {@link
 * FromWorker.RestoreFailed}, which agents pass on and journals keep: a text without one, as in the
 * journal of an earlier release, is replayed as it was decided then.
 */
public enum RestoreProblem {
  /** The state is intact but does not fit the program; an older one would not fit either. */
  MISMATCH("[mismatch]"),

  /** The state is damaged, incomplete or gone. */
  UNREADABLE("[unreadable]"),

  /** Follows {@link #UNREADABLE} if all was read, but a failed rank has not recorded its part. */
  INCOMPLETE("[incomplete]");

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

  /** Returns what follows this tag, if the text has it. */
  public Optional<String> causeIn(String text) {
    int at = text.indexOf(tag);
    return at < 0 ? Optional.empty() : Optional.of(text.substring(at + tag.length()).strip());
  }
}
