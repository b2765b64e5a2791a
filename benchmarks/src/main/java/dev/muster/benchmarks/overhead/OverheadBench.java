package dev.muster.benchmarks.overhead;

import static dev.muster.benchmarks.harness.Figures.format;

import dev.muster.benchmarks.overhead.OverheadReport.Pair;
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
 * @param pairs how often each is started
 */
public record OverheadBench(
    Testbed testbed,
    Contender candidate,
    int seconds,
    int sharedSeconds,
    int pairs,
    Consumer<String> out) {
  private static final double TURN_SECONDS = 0.5;

  /** The kernel counts CPU time in ticks of 10 ms. */
  private static final double SHARED_ROUND_SECONDS = 2;

  /** The first steps allocate, rebuild DDP's buckets and are compared in full. */
  private static final int WARM_UP_STEPS = 5;

  private static final double WARM_UP_SECONDS = 3;

  /** Prints the figures as they come, and returns whether the final weights were equal. */
  public boolean measure(Workload workload) throws IOException, InterruptedException {
    out.accept("\n" + workload + ": " + workload.model.description());
    out.accept(OverheadReport.heading(candidate == Contender.MUSTER ? "Muster" : "control"));
    var report = new OverheadReport(workload);
    var starts = new ArrayList<Pair>();
    boolean equal;
    Path home;
    try (var baseline = testbed.startBaseline(workload)) {
      double first = baseline.firstStep();
      try (var job = testbed.start(candidate, workload, baseline)) {
        add(starts, new Pair(first, job.firstStep()));
        home = job.folder();
        double step = warmUp(baseline, job);
        takeTurns(baseline, job, stepsIn(TURN_SECONDS, step), report);
        if (sharedSeconds > 0) {
          shareCores(baseline, job, stepsIn(SHARED_ROUND_SECONDS, step), report);
        }
        equal = baseline.weights().equals(job.weights());
        out.accept("  weights after step " + job.step() + ": " + (equal ? "equal" : "DIFFER"));
        if (candidate == Contender.MUSTER) {
          out.accept("  " + SelfReport.snapshots(job));
          job.finish();
          report.memory("peak with the final save, GB", baseline.peak(), job.peak()).forEach(out);
          out.accept("  " + SelfReport.cost(job));
        }
      }
    }
    var repeated = new ArrayList<Pair>();
    while (starts.size() < pairs) {
      boolean isNewFirst = starts.size() % 2 == 1;
      double before = firstStep(workload, isNewFirst, home);
      double plain = firstStep(testbed.startBaseline(workload));
      double after = firstStep(workload, !isNewFirst, home);
      add(starts, new Pair(plain, isNewFirst ? before : after));
      repeated.add(new Pair(plain, isNewFirst ? after : before));
    }
    out.accept(report.firstStep("first step of a new script, s", starts));
    if (!repeated.isEmpty()) {
      out.accept(report.firstStep("  of one that ran before", repeated));
    }
    return equal;
  }

  private void add(List<Pair> starts, Pair start) {
    starts.add(start);
    out.accept(OverheadReport.single("start " + starts.size() + ", s", start));
  }

  private double firstStep(Workload workload, boolean isNew, Path home)
      throws IOException, InterruptedException {
    return firstStep(
        isNew ? testbed.start(candidate, workload) : testbed.startAgain(candidate, workload, home));
  }

  private static double firstStep(Job job) throws IOException, InterruptedException {
    try (job) {
      return job.firstStep();
    }
  }

  private static int stepsIn(double seconds, double step) {
    return (int) Math.max(1, Math.round(seconds / step));
  }

  /** The kernel alternates the jobs within milliseconds, so both see the same speed of a core. */
  private void shareCores(Job baseline, Job job, int steps, OverheadReport report)
      throws IOException, InterruptedException {
    baseline.pin();
    job.pin();
    var rounds = new ArrayList<Pair>();
    var before = new Pair(baseline.cpu().all(), job.cpu().all());
    long beganNs = System.nanoTime();
    while (rounds.size() < 2 || System.nanoTime() - beganNs < sharedSeconds * 1e9) {
      boolean leads = rounds.size() % 2 == 0;
      (leads ? job : baseline).trainBeside(leads ? baseline : job, steps);
      var now = new Pair(baseline.cpu().all(), job.cpu().all());
      rounds.add(now.millisSince(before, steps));
      before = now;
    }
    out.accept(report.sharedCores(rounds));
    out.accept(format("  %d rounds of %d steps each", rounds.size(), steps));
  }

  private void takeTurns(Job baseline, Job job, int steps, OverheadReport report)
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
    report.steps(rounds).forEach(out);
    report.memory("peak host memory, GB", baseline.peak(), job.peak()).forEach(out);
    if (candidate == Contender.MUSTER) {
      out.accept(OverheadReport.services("master + agent + command, % of a core", rounds));
      out.accept(
          OverheadReport.services("  in the second half", OverheadReport.secondHalf(rounds)));
    }
    out.accept(
        format("  %d rounds of %d steps each; %s", rounds.size(), 2 * steps, turns.disturbance()));
  }

  /** Returns the seconds of a step. */
  private double warmUp(Job baseline, Job job) throws IOException, InterruptedException {
    var steps = new ArrayList<Double>();
    while (job.step() < WARM_UP_STEPS || steps.size() * Median.of(steps) < WARM_UP_SECONDS) {
      steps.addAll(baseline.train(1));
      job.train(1);
    }
    for (int attempt = 0; attempt < 4; attempt++) {
      boolean isReady = Testbed.settle(candidate, job);
      job.train(1);
      steps.addAll(baseline.train(1));
      if (isReady) {
        return Collections.min(steps);
      }
    }
    throw new IOException("it has no spare, or never gets idle; see " + job.folder());
  }
}
