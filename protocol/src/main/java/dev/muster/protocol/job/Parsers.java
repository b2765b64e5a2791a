package dev.muster.protocol.job;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigException;
import com.typesafe.config.ConfigList;
import com.typesafe.config.ConfigObject;
import com.typesafe.config.ConfigValue;
import com.typesafe.config.ConfigValueFactory;
import java.math.BigDecimal;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.UnaryOperator;

/**
 * Makes keys of each kind. Stricter than the library: 3.7 is not taken for 3, a duration needs its
 * unit (a bare 15 would be 15 ms), and numbers in free maps keep their spelling.
 */
public final class Parsers {
  private Parsers() {}

  public static Key<Long> whole(String path, long min, long max) {
    var range =
        max == Long.MAX_VALUE
            ? (min == Long.MIN_VALUE ? "" : " from " + min)
            : " from " + min + " to " + max;
    return new Key<>(
        path, "a whole number" + range, v -> whole(v).filter(n -> n >= min && n <= max));
  }

  public static Key<Integer> count(String path, int min, int max) {
    var key = whole(path, min, max);
    return new Key<>(path, key.accepted(), v -> key.parser().parse(v).map(Math::toIntExact));
  }

  public static Key<Double> number(String path, double min, double max) {
    return new Key<>(
        path,
        "a number from " + min + " to " + max,
        v -> decimal(v).map(BigDecimal::doubleValue).filter(n -> n >= min && n <= max));
  }

  /** Reads a percentage as a fraction. It needs its sign: a bare 0.5 could mean half. */
  static Key<Double> percentage(String path, double min, double max) {
    return new Key<>(
        path,
        "a percentage from %s to %s with its %% sign and no comma, such as 1%% or 0.5%%"
            .formatted(Units.percentage(min), Units.percentage(max)),
        v -> text(v).flatMap(Units::fraction).filter(n -> n >= min && n <= max));
  }

  public static Key<Boolean> flag(String path) {
    return new Key<>(path, "true or false", v -> word(v).flatMap(Parsers::truth));
  }

  static Key<String> oneOf(String path, List<String> words) {
    return new Key<>(path, String.join(" or ", words), v -> word(v).filter(words::contains));
  }

  public static Key<Long> duration(String path, long minNs, long maxNs) {
    return new Key<>(
        path,
        "a duration with its unit (ns, us, ms, s, m, h, d) from "
            + Units.duration(minNs)
            + " to "
            + Units.duration(maxNs),
        v ->
            unitless(v)
                ? Optional.empty()
                : durationNs(v).filter(ns -> ns >= minNs && ns <= maxNs));
  }

  /** A duration, 0 included, or {@code auto}, which is {@link JobSpec.Checkpoint#AUTO}. */
  public static Key<Long> interval(String path, long maxNs) {
    return orAuto(duration(path, 0, maxNs), (long) JobSpec.Checkpoint.AUTO);
  }

  /** A number of steps, 0 included, or {@code auto}, which is {@link JobSpec.Checkpoint#AUTO}. */
  public static Key<Integer> steps(String path, int max) {
    return orAuto(count(path, 0, max), JobSpec.Checkpoint.AUTO);
  }

  /** A number of steps, or {@code open}, which is {@link JobSpec#OPEN_END}. */
  static Key<Long> openEnded(String path, long min) {
    return or(Units.OPEN, JobSpec.OPEN_END, whole(path, min, Long.MAX_VALUE));
  }

  static <T> Key<T> orAuto(Key<T> key, T auto) {
    return or(Units.AUTO, auto, key);
  }

  private static <T> Key<T> or(String word, T meaning, Key<T> key) {
    return new Key<>(
        key.path(),
        word + ", or " + key.accepted(),
        v ->
            word(v).filter(word::equals).isPresent()
                ? Optional.of(meaning)
                : key.parser().parse(v));
  }

  public static Key<Long> bytes(String path, long min, long max) {
    return new Key<>(
        path,
        "a size in bytes or with its unit (KiB, MiB, GiB) from "
            + Units.bytes(min)
            + " to "
            + Units.bytes(max),
        v ->
            respelled(v, ConfigValueSyntax::size)
                .flatMap(c -> attempt(() -> c.getMemorySize("v").toBytes()))
                .filter(n -> n >= min && n <= max));
  }

  public static Key<String> line(String path) {
    return new Key<>(
        path,
        "a string of 1 to 64 characters on one line",
        v ->
            text(v)
                .filter(t ->
                    !t.isBlank()
                        && t.length() <= 64
                        && t.chars().noneMatch(Character::isISOControl)));
  }

  /** Empty: the default place. */
  static Key<String> path(String path) {
    return new Key<>(
        path,
        "a path, or an empty string",
        v ->
            text(v)
                .filter(t -> t.chars().noneMatch(Character::isISOControl))
                .map(UserPath::expand));
  }

  static Key<String> address(String path) {
    return new Key<>(
        path, "HOST:PORT with a port from 0 to 65535", v -> text(v).filter(Parsers::hostAndPort));
  }

  static Key<String> addressOrNone(String path) {
    return new Key<>(
        path,
        "HOST:PORT with a port from 0 to 65535, or an empty string",
        v -> text(v).filter(t -> t.isEmpty() || hostAndPort(t)));
  }

  static Key<String> webAddressOrNone(String path) {
    return new Key<>(
        path,
        "http://HOST:PORT or https://HOST:PORT, or an empty string",
        v -> text(v).filter(t -> t.isEmpty() || t.matches("https?://[^\\s\\p{Cntrl}/]+(/\\S*)?")));
  }

  private static boolean hostAndPort(String text) {
    int colon = text.lastIndexOf(':');
    var port = text.substring(colon + 1);
    return colon > 0
        && text.substring(0, colon).matches("[A-Za-z0-9._-]+|\\[[0-9A-Fa-f:.]+]")
        && port.matches("[0-9]{1,5}")
        && Integer.parseInt(port) <= 65_535;
  }

  static Key<List<String>> lines(String path) {
    return new Key<>(
        path,
        "a list of strings, such as [\"program\", \"argument\"]",
        v -> list(v, Parsers::text));
  }

  static Key<List<JobSpec.Fault>> faults(String path) {
    return new Key<>(
        path,
        "a list of faults, such as [\"rank=2@step=50\"]",
        v -> list(v, each -> text(each).flatMap(Units::fault)));
  }

  static Key<Map<String, String>> free(String path) {
    return new Key<>(
        path, "a section of strings and numbers, such as { name = value }", Parsers::free);
  }

  private static Optional<Map<String, String>> free(ConfigValue value) {
    var map = new TreeMap<String, String>();
    return value instanceof ConfigObject object && flatten("", object, map)
        ? Optional.of(map)
        : Optional.empty();
  }

  /** {@code a { b = 1 }} is the key {@code a.b}, as it is on the command line. */
  private static boolean flatten(String prefix, ConfigObject object, Map<String, String> map) {
    return object.entrySet().stream()
        .allMatch(entry -> {
          var key = prefix + entry.getKey();
          if (entry.getValue() instanceof ConfigObject below) {
            return flatten(key + ".", below, map);
          }
          return text(entry.getValue()).map(t -> map.put(key, t) == null).orElse(false);
        });
  }

  private static <T> Optional<List<T>> list(ConfigValue value, Key.Parser<T> element) {
    if (!(value instanceof ConfigList list)) {
      return Optional.empty();
    }
    var parsed = new ArrayList<T>();
    list.forEach(each -> element.parse(each).ifPresent(parsed::add));
    return parsed.size() == list.size() ? Optional.of(List.copyOf(parsed)) : Optional.empty();
  }

  private static Optional<Long> whole(ConfigValue value) {
    return decimal(value).flatMap(d -> attempt(d::longValueExact));
  }

  private static Optional<BigDecimal> decimal(ConfigValue value) {
    return text(value)
        .filter(t -> t.length() <= 32)
        .flatMap(t -> attempt(() -> new BigDecimal(t.strip())));
  }

  private static boolean unitless(ConfigValue value) {
    return text(value).map(t -> !t.strip().matches(".*[a-zA-Z]")).orElse(true);
  }

  private static Optional<Long> durationNs(ConfigValue value) {
    return respelled(value, ConfigValueSyntax::duration)
        .flatMap(c -> attempt(() -> c.getDuration("v").toNanos()));
  }

  private static Optional<Config> respelled(ConfigValue value, UnaryOperator<String> spelling) {
    return text(value).map(t -> ConfigValueFactory.fromAnyRef(spelling.apply(t)).atKey("v"));
  }

  /** One of a few words, in any case. */
  private static Optional<String> word(ConfigValue value) {
    return text(value).map(t -> t.strip().toLowerCase(Locale.ROOT));
  }

  private static Optional<Boolean> truth(String word) {
    return switch (word) {
      case "true", "yes", "on" -> Optional.of(true);
      case "false", "no", "off" -> Optional.of(false);
      default -> Optional.empty();
    };
  }

  /** Texts, and numbers and booleans as they were spelled. */
  public static Optional<String> text(ConfigValue value) {
    return attempt(() -> value.atKey("v").getString("v"));
  }

  private static <T> Optional<T> attempt(java.util.function.Supplier<T> read) {
    try {
      return Optional.of(read.get());
    } catch (ConfigException | ArithmeticException | NumberFormatException e) {
      return Optional.empty();
    }
  }
}
