package dev.muster.protocol.pipeline;

import dev.muster.protocol.pipeline.Task.Backward;
import dev.muster.protocol.pipeline.Task.Forward;
import dev.muster.protocol.pipeline.Task.Weights;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * Finds the order of stages whose two chunks lie in a V: tick by tick each stage does the most
 * urgent task whose input is there. All tasks take one tick. One use, one thread.
 */
final class FoldedScheduleOrder {
  private final Pipeline pipeline;

  // micro-batches that each part of the model has done
  private final int[] forward;
  private final int[] backward;
  private final int[] weights;

  private FoldedScheduleOrder(Pipeline pipeline) {
    this.pipeline = pipeline;
    this.forward = new int[pipeline.parts()];
    this.backward = new int[pipeline.parts()];
    this.weights = new int[pipeline.parts()];
  }

  /** What each stage computes, in order. */
  static List<List<Task>> of(Pipeline pipeline) {
    var order = new FoldedScheduleOrder(pipeline);
    var lists = new ArrayList<List<Task>>();
    for (int stage = 0; stage < pipeline.stages(); stage++) {
      lists.add(new ArrayList<>());
    }
    while (order.tick(lists)) {
      // goes on
    }
    return lists;
  }

  /** Returns whether any stage had work. What is done in a tick is there in the next. */
  private boolean tick(List<List<Task>> lists) {
    var chosen = new ArrayList<Optional<Task>>();
    for (int stage = 0; stage < lists.size(); stage++) {
      chosen.add(next(stage));
    }
    for (int stage = 0; stage < lists.size(); stage++) {
      if (chosen.get(stage).isPresent()) {
        var task = chosen.get(stage).get();
        lists.get(stage).add(task);
        int[] done =
            task instanceof Forward ? forward : task instanceof Backward ? backward : weights;
        done[part(stage, task.chunk())]++;
      }
    }
    return chosen.stream().anyMatch(Optional::isPresent);
  }

  /** The first chunk leaves room for the second, without which nothing comes back. */
  private Optional<Task> next(int stage) {
    int down = part(stage, 0);
    int up = part(stage, 1);
    int keptDown = forward[down] - weights[down];
    boolean room = keptDown + forward[up] - weights[up] < pipeline.parts();
    if (room && goesForward(up)) {
      return Optional.of(new Forward(1, forward[up]));
    }
    if (room && keptDown < pipeline.parts() - 1 && goesForward(down)) {
      return Optional.of(new Forward(0, forward[down]));
    }
    if (goesBack(down)) {
      return Optional.of(new Backward(0, backward[down]));
    }
    if (goesBack(up)) {
      return Optional.of(new Backward(1, backward[up]));
    }
    if (weights[up] < backward[up]) {
      return Optional.of(new Weights(1, weights[up]));
    }
    return weights[down] < backward[down]
        ? Optional.of(new Weights(0, weights[down]))
        : Optional.empty();
  }

  private int part(int stage, int chunk) {
    return Schedule.ZERO_BUBBLE.part(pipeline, stage, chunk);
  }

  private boolean goesForward(int part) {
    return forward[part] < (part == 0 ? pipeline.microBatches() : forward[part - 1]);
  }

  private boolean goesBack(int part) {
    return backward[part] < (part == pipeline.parts() - 1 ? forward[part] : backward[part + 1]);
  }
}
