package dev.muster.protocol.pipeline;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.within;

import dev.muster.protocol.pipeline.Task.Backward;
import dev.muster.protocol.pipeline.Task.Forward;
import dev.muster.protocol.pipeline.Task.Give;
import dev.muster.protocol.pipeline.Task.Take;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;

class ScheduleTest {
  private static final Schedule USUAL = Schedule.ONE_FORWARD_ONE_BACKWARD;

  private static ScheduleSimulation.Step play(Schedule schedule, Pipeline pipeline) {
    double[] forward = new double[pipeline.stages()];
    double[] backward = new double[pipeline.stages()];
    Arrays.fill(forward, 1);
    Arrays.fill(backward, 2);
    return ScheduleSimulation.play(schedule, pipeline, forward, backward);
  }

  @ParameterizedTest
  @CsvSource({"2,4,15", "4,8,33", "8,16,69", "1,4,12", "4,1,12"})
  void givenEqualStages_whenPlayed_thenTheBubbleIsThatOfTheFormula(
      int stages, int microBatches, double expected) {
    for (var schedule : List.of(Schedule.GPIPE, USUAL)) {
      assertThat(play(schedule, Pipeline.of(stages, microBatches)).time()).isEqualTo(expected);
    }
  }

  @ParameterizedTest
  @CsvSource({
    "2,4,2,13.5",
    "2,4,4,12.75",
    "4,8,2,28.5",
    "4,8,4,26.25",
    "8,16,2,58.5",
    "8,16,4,53.25"
  })
  void givenChunks_whenPlayed_thenTheBubbleIsThatMuchShorter(
      int stages, int microBatches, int chunks, double expected) {
    assertThat(play(USUAL, new Pipeline(stages, chunks, microBatches)).time())
        .isCloseTo(expected, within(1e-9));
  }

  @Test
  void givenFourStages_whenPlayed_thenEachKeepsNoMoreThanThereAreStagesFromItOn() {
    assertThat(play(USUAL, Pipeline.of(4, 8)).kept()).containsExactly(4, 3, 2, 1);
    assertThat(play(Schedule.GPIPE, Pipeline.of(4, 8)).kept()).containsExactly(8, 8, 8, 8);
    assertThat(play(USUAL, new Pipeline(4, 2, 8)).kept()).containsExactly(11, 9, 7, 5);
  }

  @Test
  void givenOneSlowStage_whenPlayed_thenAllWaitForIt() {
    var step =
        ScheduleSimulation.play(
            USUAL, Pipeline.of(2, 10), new double[] {1, 3}, new double[] {2, 6});
    assertThat(step.time()).isEqualTo(1 + 10 * 9 + 2);
  }

  private static String computations(int stage, int stages, int microBatches) {
    return USUAL.computations(Pipeline.of(stages, microBatches)).get(stage).stream()
        .map(task -> (task instanceof Forward ? "F" : "B") + task.microBatch())
        .collect(Collectors.joining(" "));
  }

  /** As DeepSpeed's streams of instructions have them. */
  @Test
  void givenFourMicroBatches_whenAsked_thenStagesComputeThemInDeepSpeedsOrder() {
    assertThat(computations(0, 2, 4)).isEqualTo("F0 F1 B0 F2 B1 F3 B2 B3");
    assertThat(computations(1, 2, 4)).isEqualTo("F0 B0 F1 B1 F2 B2 F3 B3");
    assertThat(computations(1, 3, 4)).isEqualTo("F0 F1 B0 F2 B1 F3 B2 B3");
  }

  @Test
  void givenTwoStages_whenAsked_thenEachGivesWhatTheOtherTakes() {
    assertThat(USUAL.tasks(Pipeline.of(2, 1)))
        .containsExactly(
            List.of(
                new Forward(0, 0),
                new Give(0, 0, 1, false),
                new Take(0, 0, 1, true),
                new Backward(0, 0)),
            List.of(
                new Take(0, 0, 0, false),
                new Forward(0, 0),
                new Backward(0, 0),
                new Give(0, 0, 0, true)));
  }

  /** An exchange is over when both sides have come to it. */
  @ParameterizedTest
  @EnumSource(Schedule.class)
  void givenAnySizes_whenEachExchangeWaitsForTheOtherSide_thenAllStagesEnd(Schedule schedule) {
    for (int stages = 1; stages <= 6; stages++) {
      for (int microBatches = 1; microBatches <= 12; microBatches++) {
        for (int chunks = 1; chunks <= 3; chunks++) {
          boolean allowed = chunks < 3 || schedule != Schedule.ZERO_BUBBLE;
          if (chunks == 1 || allowed && stages > 1 && microBatches % stages == 0) {
            ends(schedule, new Pipeline(stages, chunks, microBatches));
            keepsToItsFormulas(schedule, new Pipeline(stages, chunks, microBatches));
          }
        }
      }
    }
  }

  private static void keepsToItsFormulas(Schedule schedule, Pipeline pipeline) {
    var step = play(schedule, pipeline);
    assertThat(step.time())
        .as("%s", pipeline)
        .isCloseTo(3 * (pipeline.microBatches() + schedule.bubble(pipeline)), within(1e-9));
    for (int stage = 0; stage < pipeline.stages(); stage++) {
      assertThat(step.kept().get(stage))
          .as("%s", pipeline)
          .isEqualTo(schedule.kept(pipeline, stage));
    }
  }

  private static void ends(Schedule schedule, Pipeline pipeline) {
    var left = new ArrayList<List<Task>>();
    schedule.tasks(pipeline).forEach(tasks -> left.add(new ArrayList<>(tasks)));
    var there = new HashSet<String>();
    while (step(schedule, pipeline, left, there)) {
      // goes on
    }
    assertThat(left).as("%s", pipeline).allMatch(List::isEmpty);
  }

  private static boolean step(
      Schedule schedule, Pipeline pipeline, List<List<Task>> left, HashSet<String> there) {
    boolean went = false;
    for (int stage = 0; stage < left.size(); stage++) {
      var own = left.get(stage);
      while (!own.isEmpty()
          && !(own.getFirst() instanceof Give || own.getFirst() instanceof Take)) {
        compute(schedule, pipeline, stage, own.removeFirst(), there);
        went = true;
      }
      if (!own.isEmpty() && own.getFirst() instanceof Give give) {
        var other = left.get(give.to());
        if (!other.isEmpty()
            && other.getFirst() instanceof Take take
            && take.from() == stage
            && take.gradient() == give.gradient()
            && take.microBatch() == give.microBatch()) {
          assertThat(there).contains(key(stage, give, give.gradient()));
          there.add("taken " + key(give.to(), take, take.gradient()));
          own.removeFirst();
          other.removeFirst();
          went = true;
        }
      }
    }
    return went;
  }

  private static String key(int stage, Task task, boolean gradient) {
    return stage + " " + task.chunk() + " " + task.microBatch() + " " + gradient;
  }

  private static void compute(
      Schedule schedule, Pipeline pipeline, int stage, Task task, HashSet<String> there) {
    if (task instanceof Task.Weights) {
      assertThat(there).contains(key(stage, task, true));
      return;
    }
    boolean back = task instanceof Backward;
    int from = schedule.part(pipeline, stage, task.chunk()) + (back ? 1 : -1);
    if (from >= 0 && from < pipeline.parts()) {
      assertThat(there)
          .contains(
              schedule.stage(pipeline, from) == stage
                  ? key(stage, new Forward(1 - task.chunk(), task.microBatch()), back)
                  : "taken " + key(stage, task, back));
    }
    there.add(key(stage, task, back));
  }

  @Test
  void givenChunksThatCannotTakeTurns_whenMade_thenTheSizesAreNamed() {
    assertThatThrownBy(() -> new Pipeline(4, 2, 6))
        .hasMessageContaining("stages=4 chunks=2 microBatches=6");
    assertThatThrownBy(() -> new Pipeline(1, 2, 6)).hasMessageContaining("stages=1");
  }

  @ParameterizedTest
  @CsvSource({"2,4,13", "4,8,27", "8,16,55"})
  void givenGradientsOfWeightsPutOff_whenPlayed_thenAThirdOfTheBubbleIsLeft(
      int stages, int microBatches, double expected) {
    var step = play(Schedule.ZERO_BUBBLE, Pipeline.of(stages, microBatches));
    assertThat(step.time()).isEqualTo(expected);
    assertThat(step.kept()).containsOnly(stages);
  }

  /**
   * Each task takes 10. Colossal-AI's planner says 270, 480 and 960: the last two are the work of a
   * stage, without the time until the first micro-batch reaches it.
   */
  @ParameterizedTest
  @CsvSource({"4,4,240,270", "4,8,480,510", "8,16,960,1030"})
  void givenTwoChunksInReverse_whenPlayed_thenTheLastStageNeverWaitsOnceItHasBegun(
      int stages, int microBatches, double work, double expected) {
    double[] forward = new double[stages];
    double[] backward = new double[stages];
    Arrays.fill(forward, 20);
    Arrays.fill(backward, 40);
    var pipeline = new Pipeline(stages, 2, microBatches);
    var step = ScheduleSimulation.play(Schedule.ZERO_BUBBLE, pipeline, forward, backward);
    var last = step.played().stream().filter(played -> played.stage() == stages - 1).toList();
    assertThat(last.getLast().to() - last.getFirst().from()).isEqualTo(work);
    assertThat(step.time()).isEqualTo(expected);
    assertThat(step.kept()).as("halves of what 1F1B keeps").containsOnly(2 * stages);
  }

  @Test
  void givenTwoChunksInReverse_whenAsked_thenTwiceAsMuchGoesBetweenStages() {
    var one = Schedule.ZERO_BUBBLE.tasks(Pipeline.of(4, 8));
    var two = Schedule.ZERO_BUBBLE.tasks(new Pipeline(4, 2, 8));
    for (int stage = 0; stage < 4; stage++) {
      assertThat(exchanges(two.get(stage))).hasSize(2 * exchanges(one.get(stage)).size());
    }
    assertThat(Schedule.ZERO_BUBBLE.outputStage(new Pipeline(4, 2, 8))).isZero();
    assertThatThrownBy(() -> Schedule.ZERO_BUBBLE.tasks(new Pipeline(4, 3, 8)))
        .hasMessageContaining("one chunk or two: chunks=3");
  }

  @ParameterizedTest
  @EnumSource(Schedule.class)
  void givenTheEndsOfAPipeline_whenAsked_thenNothingGoesBeyondThem(Schedule schedule) {
    var lists = schedule.tasks(Pipeline.of(3, 4));
    assertThat(exchanges(lists.getFirst()))
        .containsOnly("gives activations", "takes gradients")
        .hasSize(8);
    assertThat(exchanges(lists.get(1))).hasSize(16);
    assertThat(exchanges(lists.getLast()))
        .containsOnly("takes activations", "gives gradients")
        .hasSize(8);
    assertThat(exchanges(schedule.tasks(Pipeline.of(1, 4)).getFirst())).isEmpty();
  }

  private static List<String> exchanges(List<Task> tasks) {
    var found = new ArrayList<String>();
    for (var task : tasks) {
      if (task instanceof Give give) {
        found.add(give.gradient() ? "gives gradients" : "gives activations");
      } else if (task instanceof Take take) {
        found.add(take.gradient() ? "takes gradients" : "takes activations");
      }
    }
    return found;
  }
}
