package dev.muster.protocol.pipeline;

import dev.muster.protocol.pipeline.ScheduleSimulation.Played;
import dev.muster.protocol.pipeline.Task.Backward;
import dev.muster.protocol.pipeline.Task.Forward;
import dev.muster.protocol.pipeline.Task.Give;
import dev.muster.protocol.pipeline.Task.Take;
import dev.muster.protocol.pipeline.Task.Weights;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.stream.IntStream;

/** In which order the stages compute the micro-batches of a step. */
public enum Schedule {
  /** All forward, then all back: each stage keeps all micro-batches (Huang et al. 2019). */
  GPIPE,

  /**
   * One forward, one backward, as soon as the first is back: a stage keeps no more micro-batches
   * than there are stages from it on. With several chunks a stage waits less, and keeps more
   * (Narayanan et al. 2021, section 2.2).
   */
  ONE_FORWARD_ONE_BACKWARD,

  /**
   * The same order, but later stages put the gradients of weights off until they would wait: a
   * third of the waiting, and each stage keeps as much as the first (ZB-H1 of Qi et al. 2024). With
   * two chunks the second ones lie on the stages in reverse order, which halves the waiting again
   * in the same memory (ZB-V).
   */
  ZERO_BUBBLE;

  /** An exchange between two stages, or a computation. */
  private record Event(double time, boolean exchange, List<Integer> stages, List<Task> tasks) {}

  /** The part of the model that a stage has as one of its chunks. */
  public int part(Pipeline pipeline, int stage, int chunk) {
    return folded(pipeline) && chunk == 1
        ? pipeline.parts() - 1 - stage
        : chunk * pipeline.stages() + stage;
  }

  /** The stage that has a part of the model. */
  public int stage(Pipeline pipeline, int part) {
    return folded(pipeline)
        ? Math.min(part, pipeline.parts() - 1 - part)
        : part % pipeline.stages();
  }

  /** The stage that has the end of the model. */
  public int outputStage(Pipeline pipeline) {
    return stage(pipeline, pipeline.parts() - 1);
  }

  private boolean folded(Pipeline pipeline) {
    if (this == ZERO_BUBBLE && pipeline.chunks() > 2) {
      throw new IllegalArgumentException(
          "stages without bubbles have one chunk or two: chunks=" + pipeline.chunks());
    }
    return this == ZERO_BUBBLE && pipeline.chunks() == 2;
  }

  /** What each stage computes, in order. */
  public List<List<Task>> computations(Pipeline pipeline) {
    return folded(pipeline)
        ? FoldedScheduleOrder.of(pipeline)
        : IntStream.range(0, pipeline.stages())
            .mapToObj(stage -> computations(pipeline, stage))
            .toList();
  }

  private List<Task> computations(Pipeline pipeline, int stage) {
    var turns = turns(pipeline);
    int ahead = ahead(pipeline, stage);
    var tasks = new ArrayList<Task>();
    for (int forward = 0; forward < ahead; forward++) {
      tasks.add(turns.get(forward));
    }
    for (int back = 0; back < turns.size(); back++) {
      // The last chunk goes back first.
      var turn = turns.get(back);
      tasks.add(new Backward(pipeline.chunks() - 1 - turn.chunk(), turn.microBatch()));
      if (this == ZERO_BUBBLE && back >= stage) {
        tasks.add(new Weights(0, back - stage));
      }
      if (ahead + back < turns.size()) {
        tasks.add(turns.get(ahead + back));
      }
    }
    if (this == ZERO_BUBBLE) {
      IntStream.range(Math.max(0, turns.size() - stage), turns.size())
          .forEach(late -> tasks.add(new Weights(0, late)));
    }
    return tasks;
  }

  /** Passes through a chunk that a stage has to remember at once, at most. */
  public int kept(Pipeline pipeline, int stage) {
    return folded(pipeline) ? pipeline.parts() : ahead(pipeline, this == ZERO_BUBBLE ? 0 : stage);
  }

  /** For how many micro-batches' time equal stages wait, where the way back takes twice as long. */
  public double bubble(Pipeline pipeline) {
    int others = pipeline.stages() - 1;
    return this == ZERO_BUBBLE
        ? (others + Math.max(0, pipeline.stages() - pipeline.microBatches()))
            / 3.0
            / pipeline.chunks()
        : (double) others / pipeline.chunks();
  }

  /** Passes of a stage before its first way back. */
  private int ahead(Pipeline pipeline, int stage) {
    int all = pipeline.microBatches() * pipeline.chunks();
    if (this == GPIPE) {
      return all;
    }
    int behind = pipeline.stages() - stage - 1;
    return pipeline.chunks() == 1
        ? Math.min(behind + 1, all)
        : Math.min(2 * behind + (pipeline.chunks() - 1) * pipeline.stages() + 1, all);
  }

  /** As many micro-batches as there are stages go through a chunk before the next one's turn. */
  private static List<Forward> turns(Pipeline pipeline) {
    int together = pipeline.chunks() == 1 ? pipeline.microBatches() : pipeline.stages();
    var turns = new ArrayList<Forward>();
    for (int from = 0; from < pipeline.microBatches(); from += together) {
      for (int chunk = 0; chunk < pipeline.chunks(); chunk++) {
        for (int batch = from; batch < from + together; batch++) {
          turns.add(new Forward(chunk, batch));
        }
      }
    }
    return turns;
  }

  /**
   * What each stage does, with what goes between them. All lists are parts of one order, so stages
   * that wait for each other at each exchange never wait in a circle: the first thing in that order
   * which is not done can always be done.
   */
  public List<List<Task>> tasks(Pipeline pipeline) {
    double[] forward = new double[pipeline.stages()];
    double[] backward = new double[pipeline.stages()];
    Arrays.fill(forward, 1);
    Arrays.fill(backward, 2);
    var events = new ArrayList<Event>();
    for (var played : ScheduleSimulation.play(this, pipeline, forward, backward).played()) {
      events.add(new Event(played.from(), false, List.of(played.stage()), List.of(played.task())));
      exchange(pipeline, played, events);
    }
    // What is there at a time is given before the next computation begins.
    events.sort(Comparator.comparingDouble(Event::time).thenComparing(event -> !event.exchange));
    var lists =
        IntStream.range(0, pipeline.stages()).<List<Task>>mapToObj(_ -> new ArrayList<>()).toList();
    for (var event : events) {
      for (int i = 0; i < event.stages.size(); i++) {
        lists.get(event.stages.get(i)).add(event.tasks.get(i));
      }
    }
    return lists;
  }

  private void exchange(Pipeline pipeline, Played played, List<Event> events) {
    var task = played.task();
    boolean gradient = task instanceof Backward;
    int part = part(pipeline, played.stage(), task.chunk()) + (gradient ? -1 : 1);
    int to = stage(pipeline, part);
    if (task instanceof Weights || part < 0 || part == pipeline.parts() || to == played.stage()) {
      return;
    }
    var give = new Give(task.chunk(), task.microBatch(), to, gradient);
    var take = new Take(part / pipeline.stages(), task.microBatch(), played.stage(), gradient);
    events.add(new Event(played.to(), true, List.of(played.stage(), to), List.of(give, take)));
  }
}
