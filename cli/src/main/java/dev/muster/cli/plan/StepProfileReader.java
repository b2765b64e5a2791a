package dev.muster.cli.plan;

import dev.muster.cli.UserError;
import dev.muster.planner.run.StepProfile;
import dev.muster.protocol.job.Settings;
import dev.muster.protocol.local.Activity;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunState;
import dev.muster.protocol.run.Sample;
import dev.muster.protocol.run.SampleLog;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;

/** Reads what the steps of a run go on from its folder, while it lives and after its end. */
public final class StepProfileReader {
  private static final Set<Activity> FIXED = Set.of(Activity.UPDATE, Activity.SAVE);
  private static final Path GPUS = Path.of("/dev/nvidiactl");
  private static final Path AMD_GPUS = Path.of("/dev/kfd");
  private static final long WINDOW_MS = 60_000;

  private StepProfileReader() {}

  /**
   * Returns the step profile of the newest group that has trained.
   *
   * @throws UserError it made too few steps to say anything
   */
  public static StepProfile read(RunFolder folder, Settings job) throws IOException {
    var progress = RunFiles.read(folder.progress(), Progress.class).orElse(Progress.NONE);
    double seconds = stepSeconds(new SampleLog(folder.history()).read());
    if (progress.ranks().isEmpty() || Double.isNaN(seconds)) {
      throw UserError.failed(
          "the run has made too few steps for a prediction: folder=%s step=%d"
              .formatted(folder.root(), progress.step()));
    }
    return of(progress, seconds, job);
  }

  /** Returns the profile of the ranks in {@code progress}, given their step time. */
  static StepProfile of(Progress progress, double stepSeconds, Settings job) {
    var ranks = progress.ranks().stream().map(rank -> rank(rank, stepSeconds)).toList();
    return StepProfile.of(ranks, stepSeconds, places(ranks.size(), job));
  }

  /** A rank that reports no breakdown of its steps counts as computing all the time. */
  private static StepProfile.Rank rank(Progress.Rank of, double stepSeconds) {
    if (of.stepMs().isEmpty()) {
      return new StepProfile.Rank(of.node(), stepSeconds, 0);
    }
    double shared = 0;
    double fixed = 0;
    for (var activity : Activity.values()) {
      double spent = of.stepMs().getOrDefault(activity.word(), 0.0) / 1e3;
      if (FIXED.contains(activity)) {
        fixed += spent;
      } else if (activity != Activity.WAIT) {
        shared += spent;
      }
    }
    return new StepProfile.Rank(of.node(), shared, fixed);
  }

  /** Ranks on other machines, or on GPUs, have a place each. */
  private static int places(int ranks, Settings job) {
    return job.elsewhere() || Files.exists(GPUS) || Files.exists(AMD_GPUS)
        ? ranks
        : Runtime.getRuntime().availableProcessors();
  }

  /**
   * Returns the mean step time over the last minute in which a group trained; NaN without steps.
   */
  static double stepSeconds(List<Sample> samples) {
    var trained = samples.stream().filter(s -> s.state() == RunState.RUNNING).toList();
    if (trained.isEmpty()) {
      return Double.NaN;
    }
    var last = trained.getLast();
    var first =
        trained.stream()
            .filter(s -> s.generation() == last.generation() && s.step() > 0)
            .filter(s -> last.steppedEpochMillis() - s.steppedEpochMillis() <= WINDOW_MS)
            .findFirst()
            .orElse(last);
    long steps = last.step() - first.step();
    return steps == 0
        ? Double.NaN
        : (last.steppedEpochMillis() - first.steppedEpochMillis()) / 1e3 / steps;
  }
}
