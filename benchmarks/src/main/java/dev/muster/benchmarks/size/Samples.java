package dev.muster.benchmarks.size;

import static dev.muster.benchmarks.harness.Figures.format;
import static java.util.stream.Collectors.joining;

import dev.muster.protocol.Median;
import java.util.Arrays;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * The measurements of one size. A report is always made from their printed lines, so a result file
 * gives the same one later.
 *
 * @param stateMb size of the state on both hosts together
 */
public record Samples(long stateMb, Map<Figure, List<Double>> values) {
  private static final Pattern LINE =
      Pattern.compile(" *(\\d+) MB  ([^:]+): ((?:\\d+\\.\\d+ )+)(?:s|shares)\\b.*");

  /** Returns those of each size, the smallest first. A later line replaces an earlier one. */
  public static List<Samples> parse(List<String> lines) {
    NavigableMap<Long, Samples> sizes = new TreeMap<>();
    for (var line : lines) {
      var found = LINE.matcher(line);
      for (var figure : Figure.values()) {
        if (found.matches() && figure.label.equals(found.group(2))) {
          sizes
              .computeIfAbsent(
                  Long.valueOf(found.group(1)), mb -> new Samples(mb, new EnumMap<>(Figure.class)))
              .values
              .put(figure, Arrays.stream(found.group(3).split(" ")).map(Double::valueOf).toList());
        }
      }
    }
    return List.copyOf(sizes.values());
  }

  static String line(long stateMb, Figure figure, List<Double> values) {
    var numbers = values.stream().map(value -> format("%.4f ", value)).collect(joining());
    return format("%6d MB  %s: %s%s", stateMb, figure.label, numbers, figure.unit.word);
  }

  boolean has(Figure... figures) {
    return Stream.of(figures).allMatch(values::containsKey);
  }

  double median(Figure figure) {
    return Median.of(values.get(figure));
  }

  double shareMb() {
    return stateMb / 2.0;
  }

  /** Returns what one host moves in a second. */
  double mbPerSecond(Figure figure) {
    return shareMb() / median(figure);
  }
}
