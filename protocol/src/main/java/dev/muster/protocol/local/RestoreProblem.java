package dev.muster.protocol.local;

import java.util.Optional;

/**
 * Why a worker cannot restore a saved state. The problem is a tag in the text of {@link
 * FromWorker.RestoreFailed}, which agents pass on and journals keep: a text without a tag, as in
 * the journal of an earlier release, is replayed as it was decided then.
 */
public enum RestoreProblem {
  /** The state is intact but does not fit the program; an older state would not fit either. */
  MISMATCH("[mismatch]"),

  /** The state is damaged, incomplete or gone. */
  UNREADABLE("[unreadable]"),

  /** Follows {@link #UNREADABLE} if all was read, but a failed rank has not recorded its part. */
  INCOMPLETE("[incomplete]"),
  /** Follows {@link #UNREADABLE} if the state is there, but fails its checksums. */
  DAMAGED("[damaged]"),
  /** The state was read, and the script or its framework raised an error while loading it. */
  RAISED("[raised]"),
  /** As {@link #RAISED}, but the error comes from a network, a disk or memory. */
  OUTAGE("[outage]"),
  /** Follows another tag if the script has a checkpoint of its own, which it can load instead. */
  HAS_OWN("[own]"),
  /** The script's own checkpoint is newer, so the next group begins without a state of Muster. */
  SUPERSEDED("[superseded]"),
  /** The rule for resuming has found no state that loads. */
  REFUSED("[refused]"),
  /** The rule for resuming has found that the user has set the script's checkpoints back. */
  WENT_BACK("[went-back]");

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

  /** Returns the text without any tag. */
  public static String untagged(String text) {
    String stripped = text;
    for (var problem : values()) {
      stripped = stripped.replace(problem.tag + " ", "");
    }
    return stripped;
  }

  /** Returns what follows this tag, if the text has it. */
  public Optional<String> causeIn(String text) {
    int at = text.indexOf(tag);
    return at < 0 ? Optional.empty() : Optional.of(text.substring(at + tag.length()).strip());
  }
}
