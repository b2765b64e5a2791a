package dev.muster.benchmarks;

import dev.muster.protocol.Median;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * How long things took, by name, in rounds: the n-th time of each was measured in the n-th round.
 */
public final class Timing {
  /** What is timed. */
  public interface Work {
    void run() throws IOException;
  }

  private final Map<String, List<Double>> timesNs = new LinkedHashMap<>();

  public static double ns(Work work) throws IOException {
    long start = System.nanoTime();
    work.run();
    return System.nanoTime() - start;
  }

  public void add(String name, double ns) {
    timesNs.computeIfAbsent(name, n -> new ArrayList<>()).add(ns);
  }

  public void clear() {
    timesNs.clear();
  }

  /** In the order of their first times. */
  public List<String> names() {
    return List.copyOf(timesNs.keySet());
  }

  public double medianNs(String name) {
    return Median.of(timesNs.get(name).stream().mapToDouble(d -> d).toArray());
  }

  public double fastestNs(String name) {
    return timesNs.get(name).stream().mapToDouble(d -> d).min().orElseThrow();
  }

  /**
   * Median of the rounds' ratios, so that other load on the machine meets both alike; of as many
   * rounds as both have.
   */
  public double ratio(String name, String ofName) {
    var above = timesNs.get(name);
    var below = timesNs.get(ofName);
    double[] ratios = new double[Math.min(above.size(), below.size())];
    Arrays.setAll(ratios, i -> above.get(i) / below.get(i));
    return Median.of(ratios);
  }
}
