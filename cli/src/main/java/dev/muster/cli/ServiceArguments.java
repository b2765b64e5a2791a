package dev.muster.cli;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * Reads the command lines with which {@code muster run} starts its master and its agents. Loading
 * picocli would be a fifth of their start; any other line is left to it.
 */
final class ServiceArguments {
  private ServiceArguments() {}

  /** The words at the places of {@code _} in the pattern; empty unless all others are equal. */
  static List<String> values(String[] words, String pattern) {
    var expected = pattern.split(" ");
    if (words.length != expected.length) {
      return List.of();
    }
    var values = new ArrayList<String>();
    for (int i = 0; i < words.length; i++) {
      if (expected[i].equals("_") && !words[i].startsWith("-") && !words[i].startsWith("@")) {
        values.add(words[i]);
      } else if (!expected[i].equals(words[i])) {
        return List.of();
      }
    }
    return values;
  }

  /** Empty unless it is one valid HOST:PORT. */
  static Optional<HostPort> address(String word) {
    try {
      return word.contains(",") ? Optional.empty() : Optional.of(HostPort.parse(word));
    } catch (RuntimeException bad) {
      return Optional.empty();
    }
  }
}
