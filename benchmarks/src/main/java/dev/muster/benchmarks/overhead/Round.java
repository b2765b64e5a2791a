package dev.muster.benchmarks.overhead;

import java.util.List;
import java.util.stream.Stream;

/** Equally many steps of two jobs that took turns: one sample of their comparison. */
record Round(Side baseline, Side candidate, int cores) {
  /**
   * One job's part.
   *
   * @param steps the seconds of each
   * @param training the CPU time in its own turns
   * @param waiting the CPU time outside them
   */
  record Side(List<Double> steps, Cpu training, Cpu waiting) {
    static final Side NONE = new Side(List.of(), Cpu.NONE, Cpu.NONE);

    Side plus(Side other) {
      return new Side(
          Stream.concat(steps.stream(), other.steps.stream()).toList(),
          training.plus(other.training),
          waiting.plus(other.waiting));
    }

    double seconds() {
      return steps.stream().mapToDouble(Double::doubleValue).sum();
    }

    double cpuSeconds() {
      return training.all() + waiting.all();
    }
  }

  /** Compares the time of a step, with background work charged to the job that did it. */
  static Ratio stepRatio(List<Round> rounds) {
    return Ratio.of(rounds, Round::candidateSeconds, Round::baselineSeconds);
  }

  Round plus(Round other) {
    return new Round(baseline.plus(other.baseline), candidate.plus(other.candidate), cores);
  }

  double candidateSeconds() {
    return candidate.seconds() + movedSeconds();
  }

  double baselineSeconds() {
    return baseline.seconds() - movedSeconds();
  }

  /** What a waiting job computes delays the other's steps; alone, it would delay its own. */
  private double movedSeconds() {
    return (candidate.waiting().all() - baseline.waiting().all()) / cores;
  }
}
