package dev.muster.protocol.job;

import java.util.Collection;
import java.util.Comparator;
import org.apache.commons.text.similarity.DamerauLevenshteinDistance;

/** Helps a user who misspelled a key. */
public final class NearestKey {
  private NearestKey() {}

  /**
   * The known key that was most likely meant; one that was only cut in front counts as meant.
   *
   * @param known at least one; of equally near ones the first
   */
  public static String of(String path, Collection<String> known) {
    return known.stream()
        .min(Comparator.comparingInt(key -> key.endsWith("." + path) ? 0 : distance(path, key)))
        .orElseThrow();
  }

  /** Whether one slip of a finger makes the one of the other. */
  public static boolean misspelt(String word, String key) {
    return Math.abs(word.length() - key.length()) <= 1 && distance(word, key) == 1;
  }

  /** Returns the fewest insertions, deletions, replacements and swaps of neighbors. */
  public static int distance(String word, String key) {
    return new DamerauLevenshteinDistance().apply(word, key);
  }
}
