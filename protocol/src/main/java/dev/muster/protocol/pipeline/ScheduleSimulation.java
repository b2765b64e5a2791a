package dev.muster.protocol.pipeline;

import dev.muster.protocol.pipeline.Task.Forward;
import dev.muster.protocol.pipeline.Task.Weights;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/**
 * Plays a schedule in virtual time: how long a step takes, and how much each stage keeps. Stages
 * may take different times; what goes between them takes none. One use, one thread.
 */
public final class ScheduleSimulation {
  private final Pipeline pipeline;
  private final Schedule schedule;
  private final double[] forward; // by part of the model
  private final double[] backward;
  private final double[][] forwardDone; // by part of the model and micro-batch; NaN: not yet
  private final double[][] backwardDone;
  private final int[] kept;
  private final int[] keptMost;
  private final List<Played> played = new ArrayList<>();

  /**
   * A computation.
   *
   * @param from when it began
   */
  public record Played(int stage, Task task, double from, double to) {}

  /**
   * What came of it.
   *
   * @param time until the last stage has done its last work
   * @param kept passes through a chunk that each stage had to remember at once, at most
   * @param played the computations that ran, in order for each stage
   */
  public record Step(double time, List<Integer> kept, List<Played> played) {}

  private ScheduleSimulation(
      Schedule schedule, Pipeline pipeline, double[] forward, double[] backward) {
    this.schedule = schedule;
    this.pipeline = pipeline;
    this.forward = forward;
    this.backward = backward;
    this.forwardDone = unknown(pipeline);
    this.backwardDone = unknown(pipeline);
    this.kept = new int[pipeline.stages()];
    this.keptMost = new int[pipeline.stages()];
  }

  private static double[][] unknown(Pipeline pipeline) {
    var times = new double[pipeline.parts()][pipeline.microBatches()];
    Arrays.stream(times).forEach(row -> Arrays.fill(row, Double.NaN));
    return times;
  }

  /**
   * One step.
   *
   * @param forward time of each stage for a micro-batch, in all its chunks
   * @param backward likewise; half of it is for the gradients of weights
   */
  public static Step play(
      Schedule schedule, Pipeline pipeline, double[] forward, double[] backward) {
    return playParts(
        schedule,
        pipeline,
        byPart(schedule, pipeline, forward),
        byPart(schedule, pipeline, backward));
  }

  /** The same with times by {@link Schedule#part}, for chunks that differ. */
  public static Step playParts(
      Schedule schedule, Pipeline pipeline, double[] forward, double[] backward) {
    return new ScheduleSimulation(schedule, pipeline, forward, backward).run();
  }

  private static double[] byPart(Schedule schedule, Pipeline pipeline, double[] byStage) {
    double[] times = new double[pipeline.parts()];
    Arrays.setAll(times, part -> byStage[schedule.stage(pipeline, part)] / pipeline.chunks());
    return times;
  }

  private Step run() {
    int stages = pipeline.stages();
    var lists = schedule.computations(pipeline);
    int[] next = new int[stages];
    double[] free = new double[stages];
    int left = lists.stream().mapToInt(List::size).sum();
    while (played.size() < left) {
      int before = played.size();
      for (int stage = 0; stage < stages; stage++) {
        while (next[stage] < lists.get(stage).size()) {
          var task = lists.get(stage).get(next[stage]);
          double ready = ready(task, stage);
          if (Double.isNaN(ready)) {
            break;
          }
          free[stage] = done(task, stage, Math.max(free[stage], ready));
          next[stage]++;
        }
      }
      if (played.size() == before) {
        throw new IllegalStateException("stages wait for each other: schedule=" + schedule);
      }
    }
    double time = Arrays.stream(free).max().orElse(0);
    return new Step(time, Arrays.stream(keptMost).boxed().toList(), List.copyOf(played));
  }

  /** When what it needs is there; NaN: not yet. */
  private double ready(Task task, int stage) {
    int part = schedule.part(pipeline, stage, task.chunk());
    if (task instanceof Weights) {
      return backwardDone[part][task.microBatch()];
    }
    if (task instanceof Forward) {
      return part == 0 ? 0 : forwardDone[part - 1][task.microBatch()];
    }
    return part == pipeline.parts() - 1
        ? forwardDone[part][task.microBatch()]
        : backwardDone[part + 1][task.microBatch()];
  }

  private double done(Task task, int stage, double from) {
    int part = schedule.part(pipeline, stage, task.chunk());
    boolean split = schedule == Schedule.ZERO_BUBBLE;
    double to = from + (task instanceof Forward ? forward[part] : backward[part] / (split ? 2 : 1));
    switch (task) {
      case Forward _ -> {
        forwardDone[part][task.microBatch()] = to;
        kept[stage]++;
      }
      case Weights _ -> kept[stage]--;
      default -> {
        backwardDone[part][task.microBatch()] = to;
        kept[stage] -= split ? 0 : 1;
      }
    }
    keptMost[stage] = Math.max(keptMost[stage], kept[stage]);
    played.add(new Played(stage, task, from, to));
    return to;
  }
}
