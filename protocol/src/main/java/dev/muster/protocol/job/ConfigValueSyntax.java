package dev.muster.protocol.job;

import java.util.Locale;
import java.util.Map;
import java.util.regex.Pattern;

/** Values as people write them, in the spelling that the library of the configuration knows. */
final class ConfigValueSyntax {
  private static final Pattern WITH_UNIT = Pattern.compile("([+-]?[0-9.]+)\\s*(\\p{L}+)");
  private static final Pattern SIZE = Pattern.compile("([kmgtpe])(i?)(b?)(?:ytes?)?");

  private static final Map<String, String> DURATIONS =
      Map.ofEntries(
          Map.entry("min", "m"),
          Map.entry("mins", "m"),
          Map.entry("sec", "s"),
          Map.entry("secs", "s"),
          Map.entry("msec", "ms"),
          Map.entry("msecs", "ms"),
          Map.entry("usec", "us"),
          Map.entry("µs", "us"),
          Map.entry("μs", "us"),
          Map.entry("hr", "h"),
          Map.entry("hrs", "h"));

  private ConfigValueSyntax() {}

  /** {@code 30 Min} is {@code 30 m}; what has no number and unit stays as it is. */
  static String duration(String text) {
    var parts = WITH_UNIT.matcher(text.strip());
    if (!parts.matches()) {
      return text;
    }
    var unit = parts.group(2).toLowerCase(Locale.ROOT);
    return parts.group(1) + " " + DURATIONS.getOrDefault(unit, unit);
  }

  /** {@code 64mib} and {@code 64 M} are {@code 64 MiB}, {@code 64mb} is {@code 64 MB}. */
  static String size(String text) {
    var parts = WITH_UNIT.matcher(text.strip());
    if (!parts.matches()) {
      return text;
    }
    var unit = SIZE.matcher(parts.group(2).toLowerCase(Locale.ROOT));
    if (!unit.matches()) {
      return text;
    }
    boolean decimal = unit.group(2).isEmpty() && !unit.group(3).isEmpty();
    var letter = unit.group(1);
    return parts.group(1)
        + " "
        + (decimal && letter.equals("k") ? letter : letter.toUpperCase(Locale.ROOT))
        + (decimal ? "B" : "iB");
  }
}
