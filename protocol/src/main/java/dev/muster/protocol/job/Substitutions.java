package dev.muster.protocol.job;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigException;
import com.typesafe.config.ConfigObject;
import com.typesafe.config.ConfigOrigin;
import com.typesafe.config.ConfigRenderOptions;
import com.typesafe.config.ConfigUtil;
import com.typesafe.config.ConfigValue;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Estimates how much text the substitutions of a configuration insert, before the library resolves
 * them. Forty lines that each repeat the line before twice would fill all memory.
 */
final class Substitutions {
  static final int INSERTED_CHARS_MAX = 1 << 20;

  private static final Pattern SUBSTITUTION =
      Pattern.compile(
          "%1$s|\\$\\{(?<optional>\\?)?(?<path>(?:%1$s|[^\"}])++)}(?<list>\\[)?"
              .formatted(HoconLimits.QUOTED));
  private static final double IN_PROGRESS = -1;

  private final List<Value> values = new ArrayList<>();
  private final Map<List<String>, Double> sizes = new HashMap<>();

  /** A value that is no plain section, as it is written with its key. */
  private record Value(List<String> path, String text, ConfigOrigin origin) {
    boolean overlaps(List<String> other) {
      int common = Math.min(path.size(), other.size());
      return path.subList(0, common).equals(other.subList(0, common));
    }
  }

  private Substitutions() {}

  /**
   * Returns the configuration unchanged.
   *
   * @throws ConfigException with the value at which the substitutions pass the limit
   */
  static Config requireBounded(Config config) {
    if (config.isResolved()) {
      return config;
    }
    var all = new Substitutions();
    all.collect(List.of(), config.root());
    all.values.sort(Comparator.comparingInt(value -> value.origin.lineNumber()));
    double inserted = 0;
    for (var value : all.values) {
      inserted += all.size(value) - value.text.length();
      if (inserted > INSERTED_CHARS_MAX) {
        throw new ConfigException.Parse(
            value.origin,
            "substitutions insert more than %d MiB, up to the key %s"
                .formatted(INSERTED_CHARS_MAX >> 20, ConfigUtil.joinPath(value.path)));
      }
    }
    return config;
  }

  private void collect(List<String> path, ConfigValue value) {
    if (value instanceof ConfigObject section && isPlain(section)) {
      section.forEach(
          (key, inner) -> collect(Stream.concat(path.stream(), Stream.of(key)).toList(), inner));
    } else {
      var text = ConfigUtil.joinPath(path) + "=" + value.render(ConfigRenderOptions.concise());
      values.add(new Value(path, text, value.origin()));
    }
  }

  /** The keys of a section that is merged with a substitution are not known yet. */
  private static boolean isPlain(ConfigObject section) {
    try {
      section.keySet();
      return true;
    } catch (ConfigException.NotResolved merged) {
      return false;
    }
  }

  /** Returns an upper bound. A reference back to the value itself may double the value. */
  private double size(Value value) {
    var cached = sizes.putIfAbsent(value.path, IN_PROGRESS);
    if (cached != null) {
      return cached;
    }
    double size = value.text.length();
    double factor = 1;
    for (var match = SUBSTITUTION.matcher(value.text); match.find(); ) {
      if (match.group("path") == null) {
        continue;
      }
      var target = ConfigUtil.splitPath(match.group("path"));
      boolean appends = match.group("optional") != null && match.group("list") != null; // as +=
      for (var other : values) {
        if (other.overlaps(target)) {
          double inserted = size(other);
          size += Math.max(0, inserted);
          factor *= inserted == IN_PROGRESS && !appends ? 2 : 1;
        }
      }
    }
    sizes.put(value.path, size * factor);
    return size * factor;
  }
}
