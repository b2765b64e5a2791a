package dev.muster.benchmarks.overhead;

import static dev.muster.benchmarks.harness.Figures.format;

import dev.muster.protocol.Median;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.ToIntFunction;

/** Runs each system in turns with plain torchrun, and then kills one of its ranks. */
public final class PeersBench {
  /** Each round has exactly one of a script's checkpoints. */
  public static final int ROUND_STEPS = Contender.SAVE_EVERY;

  /** This puts the kill halfway between two checkpoints. */
  private static final int WARM_UP_STEPS = ROUND_STEPS / 2;

  private static final int STEPS_AFTER_KILL = 3;

  /** Each rank's digests in an undisturbed run. */
  private record Weights(List<String> beforeKill, List<String> atEnd) {}

  private final List<PeerResult> results = new ArrayList<>();
  private final Testbed testbed;
  private final ToIntFunction<Contender> calmSteps;
  private final Consumer<String> out;
  private boolean isComplete = true;
  private boolean hasMusterFailed;

  /** Each system's number of calm steps is a multiple of {@link #ROUND_STEPS}. */
  public PeersBench(Testbed testbed, ToIntFunction<Contender> calmSteps, Consumer<String> out) {
    this.testbed = testbed;
    this.calmSteps = calmSteps;
    this.out = out;
  }

  /** Runs each system that often, and prints the rows as they come. */
  public void measure(Workload workload, List<Contender> contenders, int repeats)
      throws IOException, InterruptedException {
    out.accept("\n" + workload + ": " + workload.model.description());
    out.accept(PeerResult.HEADING);
    try (var baseline = testbed.startBaseline(workload)) {
      double first = baseline.firstStep();
      var steps = new ArrayList<Double>();
      var weights = new HashMap<Integer, Weights>();
      for (int killStep : contenders.stream().map(this::killStep).sorted().distinct().toList()) {
        while (baseline.step() < killStep) {
          steps.addAll(baseline.train(1));
        }
        var beforeKill = baseline.weights();
        baseline.train(STEPS_AFTER_KILL);
        weights.put(killStep, new Weights(beforeKill, baseline.weights()));
      }
      out.accept(PeerResult.baselineRow(first, Median.of(steps), baseline.peak().resident()));
      for (var contender : contenders) {
        var obstacle = contender.obstacle(workload);
        if (obstacle.isPresent()) {
          out.accept(PeerResult.absentRow(contender, obstacle.get()));
        } else {
          repeat(workload, contender, repeats, baseline, weights.get(killStep(contender)));
        }
      }
    }
  }

  /** Returns whether every run that was tried came to its end. */
  public boolean isComplete() {
    return isComplete;
  }

  /** Returns whether a run under Muster broke off, or ended with other weights. */
  public boolean hasMusterFailed() {
    return hasMusterFailed;
  }

  /** Returns the SVG of all results so far, if there are any. */
  public Optional<String> chart() {
    return results.isEmpty() ? Optional.empty() : Optional.of(PeersChart.svg(results));
  }

  private int killStep(Contender contender) {
    return WARM_UP_STEPS + calmSteps.applyAsInt(contender);
  }

  private void repeat(
      Workload workload, Contender contender, int repeats, Job baseline, Weights weights)
      throws InterruptedException {
    var runs = new ArrayList<PeerResult.Run>();
    var notes = new ArrayList<String>();
    try {
      notes.add(
          (contender.needsPackages() ? PeerPackages.release(contender) + "; " : "")
              + contender.settings(workload));
      while (runs.size() < repeats) {
        try (var job = testbed.start(contender, workload, baseline)) {
          runs.add(run(contender, job, baseline, weights, notes));
        }
      }
      var result = new PeerResult(workload, contender, runs);
      results.add(result);
      hasMusterFailed |= contender == Contender.MUSTER && !result.hasEqualWeights();
      out.accept(result.row());
    } catch (IOException failure) {
      isComplete = false;
      hasMusterFailed |= contender == Contender.MUSTER;
      out.accept(PeerResult.absentRow(contender, failure.getMessage()));
    }
    notes.forEach(note -> out.accept("      " + note));
  }

  private PeerResult.Run run(
      Contender contender, Job job, Job baseline, Weights weights, List<String> notes)
      throws IOException, InterruptedException {
    final double first = job.firstStep();
    job.train(WARM_UP_STEPS - 3);
    boolean isReady = false;
    while (job.step() < WARM_UP_STEPS) {
      isReady = isReady || Testbed.settle(contender, job);
      job.train(1);
    }
    if (!isReady) {
      throw new IOException("it has no spare, or never gets idle; see " + job.folder());
    }
    baseline.train(1); // it has been idle for long
    var turns = new Turns(baseline, job);
    var rounds = new ArrayList<Round>();
    while (job.step() < killStep(contender)) {
      rounds.add(turns.round(ROUND_STEPS, 1));
    }
    notes.add(
        format(
            "step by the clock alone %s; %s",
            Ratio.of(
                rounds, round -> round.candidate().seconds(), round -> round.baseline().seconds()),
            turns.disturbance()));
    if (contender == Contender.MUSTER) {
      notes.add(SelfReport.snapshots(job) + "; " + SelfReport.intervals(job));
      notes.add(format("%.2f GB without lazily freed pages", job.peak().needed() / 1e9));
    }
    long peakBytes = job.peak().resident();
    if (!job.weights().equals(weights.beforeKill())) {
      throw new IOException(
          "its weights differ before the kill, so its steps are not comparable; see "
              + job.folder());
    }
    double stepSeconds = Collections.min(rounds.getLast().candidate().steps());
    int ranks = contender.ranksAfterKill();
    var delay = Duration.ofNanos((long) (1e9 * stepSeconds / 3));
    var recovery = job.trainThroughKill(STEPS_AFTER_KILL, delay, ranks);
    boolean isEqual = job.weights().equals(weights.atEnd().subList(0, ranks));
    return new PeerResult.Run(first, rounds, peakBytes, recovery, isEqual);
  }
}
