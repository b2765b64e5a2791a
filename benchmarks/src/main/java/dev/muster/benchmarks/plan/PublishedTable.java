package dev.muster.benchmarks.plan;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;

/**
 * A table of step times that others have published, from {@code published-steps.txt}.
 *
 * @param use "fit" if the planner's constants were fitted on it, else "held-out", "blind" or
 *     "other"
 * @param kind "dense", "FSDP" or "experts"
 */
public record PublishedTable(String use, String kind, String name, List<Step> steps) {
  /**
   * One published run.
   *
   * @param arguments the {@code muster plan} arguments that describe the run
   */
  public record Step(double seconds, List<String> arguments) {
    static Step parse(String line) {
      var words = List.of(line.split(" +"));
      var arguments = words.subList(2, words.size());
      double figure = Double.parseDouble(words.getFirst());
      if (words.get(1).equals("s")) {
        return new Step(figure, arguments);
      }
      double tokens = number(arguments, "--batch") * number(arguments, "--seq");
      return new Step(tokens / number(arguments, "--gpus") / figure, arguments);
    }

    private static double number(List<String> arguments, String flag) {
      return Double.parseDouble(arguments.get(arguments.indexOf(flag) + 1).split("x")[0]);
    }
  }

  /** Reads all tables, in the order of the file. */
  public static List<PublishedTable> all() throws IOException {
    var tables = new ArrayList<PublishedTable>();
    for (var line : resource("published-steps.txt").lines().toList()) {
      if (line.startsWith("[")) {
        var title = line.substring(1, line.length() - 1).split(" \\| ");
        tables.add(new PublishedTable(title[0], title[1], title[2], new ArrayList<>()));
      } else if (!line.isBlank() && !line.startsWith("#")) {
        tables.getLast().steps().add(Step.parse(line));
      }
    }
    return tables;
  }

  static String resource(String name) throws IOException {
    try (var in = Objects.requireNonNull(PublishedTable.class.getResourceAsStream(name), name)) {
      return new String(in.readAllBytes(), StandardCharsets.UTF_8);
    }
  }
}
