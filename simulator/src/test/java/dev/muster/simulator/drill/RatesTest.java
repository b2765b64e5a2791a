package dev.muster.simulator.drill;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.within;

import java.util.stream.LongStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** How often failures come, said in the words of those who count them; checked by closed forms. */
@Tag("slow")
class RatesTest {
  private static final int SEEDS = 200;

  /** All faults of many seeds together; their number has the variance of its mean. */
  private static void assertMean(String text, double perSeed) {
    var drill = DrillReader.parse(text);
    long count =
        LongStream.rangeClosed(1, SEEDS).map(seed -> drill.plan(seed).faults().size()).sum();
    double mean = perSeed * SEEDS;
    assertThat((double) count).as(text).isCloseTo(mean, within(4 * Math.sqrt(mean)));
  }

  @ParameterizedTest
  @CsvSource({
    "'do = crash, per-node-day = 0.0065', 13.312", // 0.0065 x 2,048
    "'do = node-down, per-node-day = 0.65%, from = 12h', 6.656",
    "'do = crash, node = 7, per-node-day = 5.5', 5.5",
    "'do = member-crash, per-node-day = 0.01', 20.48",
    "'do = member-crash, expected = 5.1', 5.1",
    "'do = rack-down, pick { rack = 1 }, expected = 0.5, from = 20h', 0.5",
    "'do = master-kill, expected = 3, from = 6h', 3"
  })
  void givenARate_whenPlanned_thenAsManyFaultsComeOnAverage(String fault, double perDay) {
    assertMean("horizon = 1d, fleet { nodes = 2048 }, faults = [{ " + fault + " }]", perDay);
  }

  @Test
  void givenAProfileWithOneValueChanged_whenPlanned_thenOnlyThatDiffers() {
    String fleet = "horizon = 10d, fleet { nodes = 256 }\n";
    var plain = DrillReader.parse(fleet + "profile = llama3-h100");
    var same = DrillReader.parse(fleet + "profile { like = llama3-h100 }");
    assertThat(same.plan(1).faults()).isEqualTo(plain.plan(1).faults()).isNotEmpty();
    String none =
        "correlated { rack-down-per-1000-rack-days = 0, switch-down-per-1000-switch-days = 0,"
            + " power-loss-per-1000-domain-days = 0 }, fail-slow.per-1000-node-days = 0";
    assertMean(
        fleet + "profile { like = llama3-h100, failures.per-1000-node-days = 13, " + none + " }",
        13e-3 * 256 * 10);
    var changed =
        DrillReader.parse(fleet + "profile { like = llama3-h100, repair.time = 1h }").profile();
    assertThat(changed)
        .hasValueSatisfying(p -> {
          assertThat(p.name()).isEqualTo("llama3-h100, changed");
          assertThat(p.per1000NodeDays())
              .isEqualTo(plain.profile().orElseThrow().per1000NodeDays());
          assertThat(p.figures())
              .filteredOn(figure -> figure.source().startsWith("changed by the drill"))
              .hasSize(1);
        });
  }

  /** Half of the workers are spares: a crash finds one of them as often as a member. */
  @Test
  void givenAsManySparesAsMembers_whenMembersCrash_thenEachCrashEndsAGroup() {
    String text =
        "horizon = 1h, fleet { nodes = 8, slots = 4 }, job { workers = 16, spares = 16 }\n"
            + "faults = [{ do = %s, every { exactly = 2m } }]";
    var members = DrillRun.play(DrillReader.parse(text.formatted("member-crash")), 1);
    assertThat(members.failures()).isEqualTo(30);
    assertThat(members.recoveries()).hasSize(29); // the last is not over at the horizon
    var any = DrillRun.play(DrillReader.parse(text.formatted("crash")), 1);
    assertThat(any.recoveries()).hasSizeBetween(5, 25);
  }

  @Test
  void givenANode_whenItsMemberCrashes_thenNoSpareAndNoOtherNodeIsStruck() {
    String text =
        "horizon = 10m, fleet { nodes = 4, slots = 4 }, job { workers = 2, spares = 4 }\n"
            + "faults = [{ do = member-crash, at = 2m, node = %d }]";
    long struck =
        LongStream.range(0, 4)
            .filter(node -> {
              var outcome = DrillRun.play(DrillReader.parse(text.formatted(node)), 1);
              assertThat(outcome.recoveries()).hasSize((int) outcome.failures());
              return outcome.failures() > 0;
            })
            .count();
    assertThat(struck).as("nodes with a member").isBetween(1L, 2L);
  }

  /** A quarter of the workers is gone for half of the time: steps go on, each worth 12 of 16. */
  @Test
  void givenAGroupThatShrinks_whenWeighted_thenItsStepsCountLess() {
    var drill =
        DrillReader.parse(
            """
            horizon = 10h, fleet { nodes = 4, slots = 4 }, job { workers = 16, min-workers = 4, spares = 0 }
            faults = [{ do = node-down, at = 5h, node = 2, for = 10h }]
            expect { goodput = 0.99, weighted-goodput = 0.9, failures = 1..2 }
            """);
    var outcome = DrillRun.play(drill, 1);
    assertThat(outcome.goodput()).isCloseTo(1, within(0.005));
    assertThat(outcome.weightedGoodput()).isCloseTo(0.5 + 0.5 * 12 / 16, within(0.005));
    assertThat(Verdict.of(drill, outcome).broken())
        .singleElement()
        .asString()
        .startsWith("weighted-goodput 0.87")
        .contains("below the expected 0.9");
  }

  @ParameterizedTest
  @CsvSource({
    "'any', MET",
    "'1', MET",
    "'0..3', MET",
    "'2..3', VIOLATED",
    "'0', VIOLATED",
  })
  void givenAnExpectedNumberOfFailures_whenAnotherStrikes_thenItIsTold(
      String expected, Status status) {
    var drill =
        DrillReader.parse(
            "horizon = 5m, faults = [{ do = member-crash, at = 2m }], expect.failures = "
                + expected);
    assertThat(Verdict.of(drill, DrillRun.play(drill, 1)).status()).isEqualTo(status);
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      value = {
        "faults = [{ do = crash, per-node-day = 0 }] | per-node-day = 0: expected failures of one"
            + " node in a day",
        "faults = [{ do = crash, per-node-day = 1e-9 }] | expected one in 100 years at least",
        "faults = [{ do = crash, expected = many }] | expected = many: expected how many there are"
            + " on average",
        "faults = [{ do = crash, expected = 3, every = 1h }] | it has 2 of them",
        "faults = [{ do = rack-down, per-node-day = 1 }] |"
            + " cannot be combined with do = rack-down; use every"
            + " or expected",
        "faults = [{ do = crash, per-node-day = 1, pick { rack = 0 } }] |"
            + " cannot be combined with pick",
        "expect.failures = 5..3 | expected any, a number, or a range such as 380..460",
        "profile { failures.per-1000-node-days = 3 } | expected { like = NAME, and what differs }",
        "profile { like = llama, repair.time = 1h } | no such hardware profile; nearest known:"
            + " llama3-h100",
        "profile { like = llama3-h100, repair.tiem = 1h } | repair.tiem = 1h: unknown key; nearest"
            + " known key: repair.time",
        "profile { like = llama3-h100, repair.time = soon } | repair.time = soon: expected a"
            + " duration",
      })
  void givenAWrongRate_whenRead_thenItSaysWhatIsAccepted(String text, String told) {
    assertThatThrownBy(() -> DrillReader.parse(text)).hasMessageContaining(told);
  }
}
