package dev.muster.planner;

import dev.muster.protocol.pipeline.Pipeline;
import dev.muster.protocol.pipeline.Schedule;
import dev.muster.protocol.pipeline.ScheduleSimulation;

/**
 * For how long stages wait for each other. Times are seconds of a micro-batch, forward and back.
 *
 * @param layers the number of layers in the model
 * @param output that predicting words takes
 * @param hop that a stage takes to pass activations on, from all its chunks
 */
record StageTimes(
    Schedule schedule, Pipeline pipeline, int layers, double layer, double output, double hop) {
  /** Micro-batches for each stage, after which a pipeline repeats itself. */
  private static final int ROUNDS = 4;

  /** The first, which has most layers, or the one with the output. */
  int busiest() {
    int predicts = schedule.outputStage(pipeline);
    return work(predicts) >= work(0) ? predicts : 0;
  }

  private double work(int stage) {
    return Layout.share(layers, stage, pipeline.stages()) * layer
        + hop
        + (stage == schedule.outputStage(pipeline) ? output : 0);
  }

  /** If all had as few layers as the last. Without bubbles, a busier first stage works instead. */
  double bubble() {
    double equal = schedule.bubble(pipeline) * (layers / pipeline.stages() * layer + hop);
    double more = pipeline.microBatches() * (work(busiest()) - work(pipeline.stages() - 1));
    return schedule == Schedule.ZERO_BUBBLE ? Math.max(0, equal - more) : equal;
  }

  /** Returns how long the busiest stage waits in a step, with the trainer's task lists. */
  double waiting() {
    int all = pipeline.microBatches();
    int some = ROUNDS * pipeline.stages();
    if (pipeline.stages() == 1) {
      return 0;
    }
    if (all <= some) {
      return played(all);
    }
    double waited = played(some);
    double each = Math.max(0, waited - played(some / 2)) / (some / 2);
    return waited + each * (all - some);
  }

  /** Simulates this many micro-batches, and returns how long the busiest stage is idle. */
  double played(int microBatches) {
    int parts = pipeline.parts();
    double[] forward = new double[parts];
    double[] backward = new double[parts];
    for (int part = 0; part < parts; part++) {
      double both = Layout.share(layers, part, parts) * layer + hop / pipeline.chunks();
      forward[part] = (both + (part == parts - 1 ? output : 0)) / 3;
      backward[part] = 2 * forward[part];
    }
    var shorter = new Pipeline(pipeline.stages(), pipeline.chunks(), microBatches);
    return ScheduleSimulation.playParts(schedule, shorter, forward, backward).time()
        - microBatches * work(busiest());
  }
}
