package dev.muster.cli.launchers;

import java.util.List;

/**
 * One flag of a command line with its value.
 *
 * @param words as typed: the flag, and its value if that is a word of its own
 */
record Flag(List<String> words) {
  /** Reads the flag at an index, and the next word too if the flag takes a value and has none. */
  static Flag at(List<String> line, int index, boolean takesValue) {
    boolean next = takesValue && attached(line.get(index)) == null && index + 1 < line.size();
    return new Flag(line.subList(index, index + (next ? 2 : 1)));
  }

  static boolean is(String word) {
    return word.startsWith("-") && word.length() > 1 && !word.equals("--");
  }

  /** Returns the name of the flag in a word, spelled with dashes. */
  static String name(String word) {
    return word.startsWith("--") ? word.split("=", 2)[0].replace('_', '-') : word.substring(0, 2);
  }

  /** Returns this flag's name. A word that is no flag, such as {@code @FILE}, has an empty one. */
  String name() {
    return is(words.getFirst()) ? name(words.getFirst()) : "";
  }

  /** Returns the value, or null if there is none. */
  String value() {
    return words.size() > 1 ? words.getLast() : attached(words.getFirst());
  }

  private static String attached(String word) {
    if (word.startsWith("--")) {
      return word.contains("=") ? word.substring(word.indexOf('=') + 1) : null;
    }
    return word.length() > 2 ? word.substring(2).replaceFirst("^=", "") : null;
  }
}
