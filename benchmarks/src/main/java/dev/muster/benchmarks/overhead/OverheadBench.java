package dev.muster.benchmarks.overhead;

import static dev.muster.benchmarks.harness.Figures.format;

import dev.muster.benchmarks.overhead.OverheadReport.Pair;
import dev.muster.benchmarks.overhead.OverheadReport.SharedCores;
import dev.muster.protocol.Median;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.function.Consumer;

/**
 * Compares undisturbed runs with plain torchrun.
 *
 * @param candidate Muster, or the baseline itself as a control
 * @param seconds how long the two jobs take turns
 * @param sharedSeconds how long they then train at the same time
 * @param pairs how often all this is repeated with new processes
 */
public record OverheadBench(
    Testbed testbed,
    Contender candidate,
    int seconds,
    int sharedSeconds,
    int pairs,
    Consumer<String> out) {
  private static final String FIRST_STEP = "first step of a new script, s";
  private static final double TURN_SECONDS = 0.5;

  /** The job that is behind has the cores to itself at the end of a round. */
  private static final double SHARED_ROUND_SECONDS = 2;

  /** The first steps allocate, rebuild DDP's buckets and are compared in full. */
  private static final int WARM_UP_STEPS = 4;

  private static final double WARM_UP_SECONDS = 3;

  /**
   * What one pair of jobs gave.
   *
   * @param shared the totals while they trained at the same time; null if they did not
   * @param home the candidate's folder
   */
  private record Trial(
      Pair start,
      List<Round> turns,
      List<SharedCores> shared,
      boolean hasEqualWeights,
      Path home) {}

  /** Prints the figures as they come, and returns whether the final weights were equal. */
  public boolean measure(Workload workload) throws IOException, InterruptedException {
    printHeading(workload);
    var report = new OverheadReport(workload);
    var trials = new ArrayList<Trial>();
    var repeated = new ArrayList<Pair>();
    for (int pair = 1; pair <= pairs; pair++) {
      out.accept("pair " + pair);
      var trial = pair % 2 == 1 ? baselineFirst(workload, report) : candidateFirst(workload);
      trials.add(trial);
      if (candidate == Contender.MUSTER) {
        try (var again = testbed.startAgain(candidate, workload, trial.home())) {
          repeated.add(new Pair(trial.start().baseline(), again.firstStep()));
        }
      }
    }
    out.accept("all pairs");
    var turns = trials.stream().map(Trial::turns).toList();
    report.steps(turns).forEach(out);
    if (sharedSeconds > 0) {
      report.sharedCores(trials.stream().map(Trial::shared).toList()).forEach(out);
    }
    var starts = trials.stream().map(Trial::start).toList();
    out.accept(report.firstStep(FIRST_STEP, starts));
    if (candidate == Contender.MUSTER) {
      out.accept(report.firstStep("  of one that ran before", repeated));
      OverheadReport.services(turns).forEach(out);
    }
    return trials.stream().allMatch(Trial::hasEqualWeights);
  }

  /** Prints the time to the first step alone, which needs many more pairs than a step's. */
  public void measureStarts(Workload workload) throws IOException, InterruptedException {
    printHeading(workload);
    var starts = new ArrayList<Pair>();
    for (int pair = 1; pair <= pairs; pair++) {
      boolean isBaselineFirst = pair % 2 == 1;
      double one = firstStep(isBaselineFirst ? Contender.BASELINE : candidate, workload);
      double other = firstStep(isBaselineFirst ? candidate : Contender.BASELINE, workload);
      starts.add(isBaselineFirst ? new Pair(one, other) : new Pair(other, one));
      out.accept(OverheadReport.single("pair " + pair + ", s", starts.getLast()));
    }
    out.accept(new OverheadReport(workload).firstStep(FIRST_STEP, starts));
  }

  private double firstStep(Contender contender, Workload workload)
      throws IOException, InterruptedException {
    try (var job = testbed.start(contender, workload)) {
      return job.firstStep();
    }
  }

  private void printHeading(Workload workload) {
    out.accept("\n" + workload + ": " + workload.model.description());
    out.accept(OverheadReport.heading(candidate == Contender.MUSTER ? "Muster" : "control"));
  }

  /** Only in this order can the candidate's memory be told from the host's. */
  private Trial baselineFirst(Workload workload, OverheadReport report)
      throws IOException, InterruptedException {
    try (var baseline = testbed.startBaseline(workload)) {
      double first = baseline.firstStep();
      try (var job = testbed.start(candidate, workload, baseline)) {
        var trial = compare(baseline, job, new Pair(first, job.firstStep()));
        report.memory("peak host memory, GB", baseline.peak(), job.peak()).forEach(out);
        if (candidate == Contender.MUSTER) {
          out.accept("  " + SelfReport.snapshots(job));
          job.finish();
          report.memory("peak with the final save, GB", baseline.peak(), job.peak()).forEach(out);
          out.accept("  " + SelfReport.cost(job));
          out.accept("  " + SelfReport.intervals(job));
        }
        return trial;
      }
    }
  }

  private Trial candidateFirst(Workload workload) throws IOException, InterruptedException {
    try (var job = testbed.start(candidate, workload)) {
      double first = job.firstStep();
      settle(job); // or its spare would slow the other's start
      try (var baseline = testbed.startBaseline(workload)) {
        var start = new Pair(baseline.firstStep(), first);
        baseline.train(job.step() - baseline.step());
        return compare(baseline, job, start);
      }
    }
  }

  private Trial compare(Job baseline, Job job, Pair start)
      throws IOException, InterruptedException {
    out.accept(OverheadReport.single("first step, s", start));
    double step = warmUp(baseline, job);
    var turns = takeTurns(baseline, job, stepsIn(TURN_SECONDS, step));
    var alone = turns.stream().reduce(Round::plus).orElseThrow().candidate();
    var shared =
        sharedSeconds > 0
            ? shareCores(
                baseline, job, stepsIn(SHARED_ROUND_SECONDS, step), Median.of(alone.steps()))
            : null;
    boolean equal = baseline.weights().equals(job.weights());
    out.accept("  weights after step " + job.step() + ": " + (equal ? "equal" : "DIFFER"));
    return new Trial(start, turns, shared, equal, job.folder());
  }

  private static int stepsIn(double seconds, double step) {
    return (int) Math.max(1, Math.round(seconds / step));
  }

  /** The kernel alternates the jobs within milliseconds, so both see the same speed of a core. */
  private List<SharedCores> shareCores(Job baseline, Job job, int steps, double stepAlone)
      throws IOException, InterruptedException {
    baseline.pin();
    job.pin();
    var totals = new ArrayList<>(List.of(soFar(baseline, job, stepAlone)));
    while (OverheadReport.since(0, totals).seconds() < sharedSeconds) {
      job.trainBeside(baseline, steps);
      baseline.trainBeside(job, steps);
      totals.add(soFar(baseline, job, stepAlone));
    }
    var whole = OverheadReport.since(0, totals);
    out.accept(OverheadReport.single("CPU time on shared cores, ms", whole.millis()));
    out.accept(
        format(
            "  %d steps in %.0f s, alone in %.0f s",
            whole.steps(), whole.seconds(), whole.secondsAlone()));
    return totals;
  }

  private static SharedCores soFar(Job baseline, Job job, double stepAlone) {
    return new SharedCores(
        baseline.cpu(), job.cpu(), job.step(), System.nanoTime() / 1e9, job.step() * stepAlone);
  }

  private List<Round> takeTurns(Job baseline, Job job, int steps)
      throws IOException, InterruptedException {
    var turns = new Turns(baseline, job);
    out.accept(
        OverheadReport.single(
            "CPU time up to step " + job.step() + ", s",
            new Pair(baseline.cpu().all(), job.cpu().all())));
    var rounds = new ArrayList<Round>();
    while (rounds.size() < 2 || turns.elapsedSeconds() < seconds) {
      rounds.add(turns.round(2, steps));
    }
    out.accept(OverheadReport.stepsOfOnePair(rounds));
    out.accept(
        format("  %d rounds of %d steps each; %s", rounds.size(), 2 * steps, turns.disturbance()));
    return rounds;
  }

  /** Returns the seconds of a step. */
  private double warmUp(Job baseline, Job job) throws IOException, InterruptedException {
    var steps = new ArrayList<Double>();
    do {
      steps.addAll(baseline.train(1));
      job.train(1);
    } while (job.step() < WARM_UP_STEPS || steps.size() * Median.of(steps) < WARM_UP_SECONDS);
    settle(job);
    steps.addAll(baseline.train(job.step() - baseline.step()));
    return Collections.min(steps);
  }

  /** Trains a step before and after each wait, which would otherwise look like a hang. */
  private void settle(Job job) throws IOException, InterruptedException {
    for (int attempt = 0; attempt < 4; attempt++) {
      job.train(1);
      if (Testbed.settle(candidate, job)) {
        job.train(1);
        return;
      }
    }
    throw new IOException("it has no spare, or never gets idle; see " + job.folder());
  }
}
