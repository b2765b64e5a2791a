package dev.muster.worker.preload;

import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The cost of the imports that a rank does itself, as a spare has measured it. Pure.
 *
 * @param gate a clause on what the script does next, where the spare waits
 * @param seconds the CPU time of the imports, by package
 */
record ImportCosts(String gate, Map<String, Double> seconds) {
  /** Less import time is not worth a process for each rank. */
  static final double WORTH_SECONDS = 0.5;

  private static final double LISTED_SECONDS = 0.005;
  private static final int NAMES_MAX = 3;

  /** Takes the gate, and then a package and its seconds in each word. */
  static ImportCosts of(List<String> words) {
    var seconds = new HashMap<String, Double>();
    for (var word : words.subList(1, words.size())) {
      int space = word.lastIndexOf(' ');
      seconds.put(word.substring(0, space), Double.parseDouble(word.substring(space + 1)));
    }
    return new ImportCosts(words.getFirst(), seconds);
  }

  double total() {
    return seconds.values().stream().mapToDouble(Double::doubleValue).sum();
  }

  boolean worthSpares() {
    return total() >= WORTH_SECONDS;
  }

  /** Returns the console's line once every rank has its spare. */
  String summary(long bytes) {
    var costliest =
        costliestFirst()
            .limit(NAMES_MAX)
            .map(cost -> String.format(Locale.ROOT, "%s %.1f s", cost.getKey(), cost.getValue()))
            .collect(Collectors.joining(", "));
    return String.format(
        Locale.ROOT,
        "spares have done %.1f s of the next restart's imports (%s), and take %,d MB",
        total(),
        costliest,
        bytes / 1_000_000);
  }

  /** Returns the lines of the file in the run folder. */
  List<String> details() {
    var costs =
        costliestFirst()
            .filter(cost -> cost.getValue() >= LISTED_SECONDS)
            .map(cost -> String.format(Locale.ROOT, "%s: %.2f s", cost.getKey(), cost.getValue()));
    return Stream.concat(costs, Stream.of("later imports are not counted, because " + gate))
        .toList();
  }

  private Stream<Map.Entry<String, Double>> costliestFirst() {
    return seconds.entrySet().stream()
        .sorted(
            Map.Entry.<String, Double>comparingByValue(Comparator.reverseOrder())
                .thenComparing(Map.Entry.comparingByKey()));
  }
}
