package dev.muster.protocol.job;

import java.util.ArrayDeque;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;

/**
 * Refuses HOCON that its library cannot parse in bounded time and memory. The library has no limits
 * of its own: it recurses for each level and each substitution, and copies a section for each key.
 */
final class HoconLimits {
  static final int DEPTH_MAX = 32;
  static final int KEYS_MAX = 2_000;
  static final int SUBSTITUTIONS_MAX = 200;
  static final int TOKENS_MAX = 500_000;

  /** A quoted string, whose content is no syntax. */
  static final String QUOTED = "\"(?:[^\"\\\\\\n]++|\\\\.)*+\"?";

  private static final Pattern TOKEN =
      Pattern.compile(
          "\"{3}(?s:.*?)(?:\"{3,}|\\z)|"
              + QUOTED
              + "|(?:#|//)[^\\n]*|\\$\\{|\\+=|[\\w-]++|\\S|\\n");

  private static final Set<String> ASSIGNMENTS = Set.of("=", ":", "+=");

  private int tokens; // both counts cover a file and all its includes
  private int substitutions;

  /** An open section, list or substitution. */
  private static final class Level {
    private final int depth;
    private final boolean isList;
    private int keys;

    private Level(int depth, boolean isList) {
      this.depth = depth;
      this.isList = isList;
    }
  }

  /**
   * Counts the text towards the limits. A syntax error is left to the library.
   *
   * @throws com.typesafe.config.ConfigException with the line at which a limit is passed
   */
  void check(String text, String origin) {
    var outer = new ArrayDeque<Level>();
    var level = new Level(0, false);
    int dots = 0; // Each dot in a key opens a section.
    var previous = "";
    for (var token = TOKEN.matcher(text); token.find(); previous = token.group()) {
      var word = token.group();
      final boolean opens = word.equals("{") || word.equals("[") || word.equals("${");
      boolean assigns = ASSIGNMENTS.contains(word);
      if (assigns || word.equals("{") && !level.isList && !ASSIGNMENTS.contains(previous)) {
        level.keys++;
      }
      tokens++;
      substitutions += word.equals("${") || word.equals("+=") ? 1 : 0;
      int depth = opens || assigns || word.equals("}") ? level.depth + dots + (opens ? 1 : 0) : 0;
      var excess = excess(depth, level.keys);
      if (excess.isPresent()) {
        int line = (int) text.substring(0, token.start() + 1).lines().count();
        throw ConfigFile.problem(origin, line, excess.get());
      }
      if (opens) {
        outer.push(level);
        level = new Level(depth, word.equals("["));
      } else if ((word.equals("}") || word.equals("]")) && !outer.isEmpty()) {
        level = outer.pop();
      }
      if (word.equals(".")) {
        dots++;
      } else if (opens || word.equals(",") || word.equals("\n")) {
        dots = 0;
      }
    }
  }

  private Optional<String> excess(int depth, int keys) {
    if (depth > DEPTH_MAX) {
      return Optional.of("sections and lists are nested more than " + DEPTH_MAX + " deep");
    }
    if (keys > KEYS_MAX) {
      return Optional.of("a section has more than " + KEYS_MAX + " keys");
    }
    if (substitutions > SUBSTITUTIONS_MAX) {
      return Optional.of("there are more than " + SUBSTITUTIONS_MAX + " substitutions and +=");
    }
    if (tokens > TOKENS_MAX) {
      return Optional.of("there are more than " + TOKENS_MAX + " words and signs");
    }
    return Optional.empty();
  }
}
