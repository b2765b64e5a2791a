package dev.muster.worker.preload;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;

/** Explains which modules are not preloaded, in one line and in detail. Pure. */
final class Exclusions {
  private static final int NAMES_MAX = 3;

  private Exclusions() {}

  /**
   * Returns the console's line, which has the reason that concerns PyTorch or else the first one.
   *
   * @param details the file that has the other reasons
   */
  static Optional<String> summary(
      Map<String, String> unsafe, Map<String, String> skipped, Path details) {
    var lines = new ArrayList<>(lines(unsafe));
    lines.addAll(skipped(skipped));
    var more = lines.size() > 1 ? "; more in " + details : "";
    return lines.stream()
        .min(Comparator.comparing(line -> !line.matches("each rank imports torch[, ].*")))
        .map(line -> line + more);
  }

  /**
   * Returns the names as a parent takes them. A module that only prints or logs is marked, so that
   * it does not take with it the frameworks that import it.
   */
  static List<String> forParent(Map<String, String> unsafe) {
    return unsafe.entrySet().stream()
        .map(e -> (e.getValue().contains(" at import, after ") ? "~" : "") + e.getKey())
        .toList();
  }

  /** Returns a line for each module that is not preloaded, with the reason. */
  static List<String> details(Map<String, String> unsafe, Map<String, String> skipped) {
    var reasons = new TreeMap<>(skipped);
    unsafe.forEach((module, reason) -> reasons.put(module, "it " + reason));
    return reasons.entrySet().stream().map(e -> e.getKey() + ": " + e.getValue()).toList();
  }

  /**
   * Returns the lines for modules that cannot be shared. A module that only imports an excluded one
   * gets no line, except PyTorch, which costs the most time.
   *
   * @param reasons what each module does when it is imported
   */
  static List<String> lines(Map<String, String> reasons) {
    var explained = new TreeMap<String, String>();
    reasons.forEach((module, reason) -> {
      if (!reason.startsWith("imports ") || module.equals("torch")) {
        explained.put(module, "it " + reason);
      }
    });
    return skipped(explained);
  }

  /**
   * Returns the lines for libraries that a parent has not imported.
   *
   * @param reasons a clause for each library
   */
  static List<String> skipped(Map<String, String> reasons) {
    var groups = new TreeMap<String, List<String>>();
    new TreeMap<>(reasons)
        .forEach((module, reason) -> {
          var group = groups.computeIfAbsent(reason, none -> new ArrayList<>());
          if (group.stream().noneMatch(outer -> module.startsWith(outer + "."))) {
            group.add(module.equals("torch") ? 0 : group.size(), module);
          }
        });
    return groups.entrySet().stream()
        .map(e -> "each rank imports %s by itself: %s".formatted(names(e.getValue()), e.getKey()))
        .toList();
  }

  private static String names(List<String> modules) {
    int more = modules.size() - NAMES_MAX;
    return more > 0
        ? String.join(", ", modules.subList(0, NAMES_MAX)) + " and " + more + " more"
        : String.join(", ", modules);
  }
}
