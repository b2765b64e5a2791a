package dev.muster.benchmarks.trainers;

import dev.muster.benchmarks.harness.Figures;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.DoubleStream;
import java.util.stream.IntStream;

/**
 * The times that one rank's processes have written ({@code timeline.py}). Pure.
 *
 * @param bytes size of the rank's state
 * @param copySeconds duration of each memory copy of that size
 */
public record Timeline(List<Step> steps, long bytes, List<Double> copySeconds) {
  /** The first saves of a process allocate buffers and start workers. */
  private static final int WARM_UP_SAVES = 2;

  /**
   * One update.
   *
   * @param pauseNs the time between the previous update and this step's forward pass
   */
  record Step(long number, long pid, long endNs, long pauseNs) {}

  /** From a kill to the next process's first step, and to the first step that is new. */
  public record Recovery(double firstSeconds, double newSeconds, long redone) {}

  /** A last line that is still being written is left out. */
  static Timeline of(String text) {
    var steps = new ArrayList<Step>();
    var copies = new ArrayList<Double>();
    long bytes = 0;
    for (var line : text.substring(0, text.lastIndexOf('\n') + 1).lines().toList()) {
      var numbers = line.substring(line.indexOf(' ') + 1).split(" ");
      long[] n = List.of(numbers).stream().mapToLong(Long::parseLong).toArray();
      if (line.startsWith("step")) {
        steps.add(new Step(n[0], n[1], n[2], n[3]));
      } else {
        bytes = n[0];
        copies.add(n[1] / 1e9);
      }
    }
    return new Timeline(steps, bytes, copies);
  }

  /** Returns the median time of a memory copy of the state. */
  public double copy() {
    return median(copySeconds.stream().mapToDouble(Double::doubleValue));
  }

  /** Returns how much longer training pauses after a step that is saved than after others. */
  public double blocked(int every) {
    var warm = warm(every);
    Predicate<Step> saved = step -> (step.number - 1) % every == 0;
    return median(warm.stream().filter(saved).mapToDouble(step -> step.pauseNs / 1e9))
        - median(warm.stream().filter(saved.negate()).mapToDouble(step -> step.pauseNs / 1e9));
  }

  /** Returns the median pause between two steps. */
  public double pause(int every) {
    return median(warm(every).stream().mapToDouble(step -> step.pauseNs / 1e9));
  }

  /** Returns the median time of {@code every} steps and one save, with its background work. */
  public double cycle(int every) {
    var ends = warm(every).stream().filter(step -> step.number % every == 0).toList();
    return median(
        IntStream.range(1, ends.size())
            .filter(at -> ends.get(at).pid == ends.get(at - 1).pid)
            .mapToDouble(at -> (ends.get(at).endNs - ends.get(at - 1).endNs) / 1e9));
  }

  private List<Step> warm(int every) {
    return steps.stream()
        .filter(step -> step.number - firstOf(step.pid).number >= (long) WARM_UP_SAVES * every)
        .toList();
  }

  Step firstOf(long pid) {
    return steps.stream().filter(step -> step.pid == pid).findFirst().orElseThrow();
  }

  /** Empty until a later process has ended a step that the killed one had not. */
  Optional<Recovery> recovery(long killedPid, long killNs) {
    long reached =
        steps.stream().filter(s -> s.pid == killedPid).mapToLong(Step::number).max().orElseThrow();
    var later = steps.stream().filter(s -> s.pid != killedPid && s.endNs > killNs).toList();
    return later.stream()
        .filter(step -> step.number > reached)
        .findFirst()
        .map(step ->
            new Recovery(
                (later.getFirst().endNs - killNs) / 1e9,
                (step.endNs - killNs) / 1e9,
                reached - later.getFirst().number + 1));
  }

  private static double median(DoubleStream values) {
    return Figures.percentile(values, 50);
  }
}
