package dev.muster.state.storage;

import java.util.Comparator;
import java.util.stream.Stream;

/**
 * Why retention spares a checkpoint. A mark is a file beside the shards, so the mark is copied, set
 * aside and deleted with them. The strongest mark comes last.
 */
public enum Mark {
  NONE(""),
  /** The run was changed after this checkpoint, and the user may want the former run back. */
  BEFORE_CHANGE("before-change."),
  /** The user has asked to keep the checkpoint. */
  USER("keep.");

  private final String prefix;

  Mark(String prefix) {
    this.prefix = prefix;
  }

  /** Returns the name of the file that marks the shards of a series. */
  String file(String series) {
    return prefix + series;
  }

  /** Returns the strongest mark among these names of files. */
  static Mark among(Stream<String> files) {
    return files
        .filter(StorageNames::mark)
        .map(file -> file.startsWith(USER.prefix) ? USER : BEFORE_CHANGE)
        .max(Comparator.naturalOrder())
        .orElse(NONE);
  }
}
