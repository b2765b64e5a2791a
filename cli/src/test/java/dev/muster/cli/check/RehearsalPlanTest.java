package dev.muster.cli.check;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.check.RehearsalPlan.Next;
import java.util.List;
import java.util.Map;
import java.util.function.LongFunction;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

class RehearsalPlanTest {
  private final RehearsalPlan plan = new RehearsalPlan();
  private long generation = 1;

  private static RehearsedStep step(
      long step, String loss, String batch, String weight, String total) {
    var weights = Map.of("`w`", weight + step);
    return new RehearsedStep(
        step, "train.py:9", loss, batch, "r", Map.of(), weights, Map.of("`meter.total`", total));
  }

  private static RehearsedStep calm(long step) {
    return step(step, "1.0", "b", "w", "7");
  }

  private Next at(long first, long last, long saved, LongFunction<RehearsedStep> steps) {
    var made = LongStream.rangeClosed(first, last).mapToObj(steps).toList();
    var rank = new Cut.Rank(generation, last, 0, 1, 0, saved, made);
    var next = plan.at(new Cut(generation, last, List.of(rank)), last < 20);
    generation += next instanceof Next.Kill ? 1 : 0;
    return next;
  }

  private Finding afterTwoResumes(
      LongFunction<RehearsedStep> one, LongFunction<RehearsedStep> two) {
    assertThat(at(1, 8, 5, RehearsalPlanTest::calm)).isInstanceOf(Next.Kill.class);
    assertThat(at(6, 8, 0, one)).isInstanceOf(Next.Kill.class);
    return at(6, 8, 0, two) instanceof Next.End(var verdict) ? verdict : plan.atEnd();
  }

  @Test
  void givenEqualSteps_whenTheTimeIsOver_thenTheResumeIsExact() {
    at(1, 8, 5, RehearsalPlanTest::calm);
    assertThat(at(6, 8, 0, RehearsalPlanTest::calm)).isInstanceOf(Next.TrainOn.class);
    assertThat(at(9, 23, 20, RehearsalPlanTest::calm)).isInstanceOf(Next.Kill.class);
    var verdict = ((Next.End) at(21, 23, 0, RehearsalPlanTest::calm)).verdict();
    assertThat(verdict.detail()).startsWith("exact: 2 resumes in the first 23 steps; the 6 redone");
  }

  @Test
  void givenAnObjectThatDiffersAfterEachResume_thenItIsTakenForATime() {
    var verdict =
        afterTwoResumes(n -> step(n, "1.0", "b", "w", "8"), n -> step(n, "1.0", "b", "w", "9"));
    assertThat(verdict.verdict()).isEqualTo(Finding.Verdict.OK);
  }

  @Test
  void givenFirstStepWhoseBackwardPassWasNotSeen_thenTheOtherStepsDecide() {
    var unseen = new RehearsedStep(6, "", "0", "b", "r", Map.of(), Map.of(), Map.of());
    LongFunction<RehearsedStep> resumed = n -> n == 6 ? unseen : calm(n);
    at(1, 8, 5, RehearsalPlanTest::calm);

    assertThat(at(6, 8, 0, resumed)).isInstanceOf(Next.TrainOn.class);
    assertThat(plan.atEnd().detail()).contains("the 2 redone steps");
  }

  @Test
  void givenAnObjectThatBothResumesGetWrong_thenItIsNamed() {
    LongFunction<RehearsedStep> wrong = n -> step(n, "1.0", "b", "w", n < 7 ? "7" : "2");
    assertThat(afterTwoResumes(wrong, wrong).detail())
        .contains("in step 7 on rank 0 (train.py:9)", "`meter.total` is 2, and was 7");
  }

  @Test
  void givenAnotherBatchInEachResume_thenTheBatchIsNamed() {
    var verdict =
        afterTwoResumes(n -> step(n, "1.0", "c", "x", "7"), n -> step(n, "1.0", "d", "y", "7"));
    assertThat(verdict.verdict()).isEqualTo(Finding.Verdict.FAIL);
    assertThat(verdict.detail()).contains("the batch is not that of the first time");
  }

  @Test
  void givenKernelsThatRoundDifferentlyEachTime_thenItIsOnlyAWarning() {
    var verdict =
        afterTwoResumes(n -> step(n, "1.0", "b", "x", "7"), n -> step(n, "1.0", "b", "y", "7"));
    assertThat(verdict.verdict()).isEqualTo(Finding.Verdict.WARN);
  }

  @Test
  void givenTheSameWrongUpdateAfterBothResumes_thenTheWeightIsNamed() {
    LongFunction<RehearsedStep> wrong = n -> step(n, "1.0", "b", "x", "7");
    assertThat(afterTwoResumes(wrong, wrong).detail()).contains("update of the weight `w`");
  }

  @Test
  void givenNoSnapshot_whenTheKilledScriptBeginsAgain_thenTheRehearsalFails() {
    assertThat(at(1, 8, 0, RehearsalPlanTest::calm)).isInstanceOf(Next.TrainOn.class);
    assertThat(at(9, 53, 0, RehearsalPlanTest::calm)).isInstanceOf(Next.Kill.class);
    assertThat(((Next.End) at(1, 8, 0, RehearsalPlanTest::calm)).verdict().detail())
        .contains("has begun again at its first step");
  }
}
