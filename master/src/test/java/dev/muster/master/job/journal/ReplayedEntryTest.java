package dev.muster.master.job.journal;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class ReplayedEntryTest {
  private static final String LOST =
      "node.lost: node n1 is lost: silent for 2.5 s; its 4 workers are given up, kind=SPARE";

  @ParameterizedTest
  @ValueSource(
      strings = {
        LOST,
        "node.lost: node n1 is lost: silent for 2.5 s; its 4 workers are declared dead, kind=SPARE",
        "node.lost: (kind=SPARE) workers: 4, on [n1]; seconds without a heartbeat: 2.5."
      })
  void givenAnotherWording_whenCompared_thenItIsTheSameDecision(String decided) {
    assertThat(ReplayedEntry.same(List.of(LOST), List.of(decided))).isTrue();
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "node.back: n1 2.5 4 kind=SPARE",
        "node.lost: n2 2.5 4 kind=SPARE",
        "node.lost: n1 2.6 4 kind=SPARE",
        "node.lost: n1 25 4 kind=SPARE",
        "node.lost: n1 2.5 -4 kind=SPARE",
        "node.lost: n1 2.5 4 kind=COLD",
        "node.lost: n1 2.5 kind=SPARE",
        "node.lost: n1 2.5 4 4 kind=SPARE"
      })
  void givenAnotherTopicNodeOrNumber_whenCompared_thenItIsAnotherDecision(String decided) {
    assertThat(ReplayedEntry.same(List.of(LOST), List.of(decided))).isFalse();
  }

  @Test
  void givenDecisionsMissingOrInAnotherOrder_whenCompared_thenTheyDiffer() {
    var both = List.of(LOST, "job.detail: training");
    assertThat(ReplayedEntry.same(both, List.of(LOST))).isFalse();
    assertThat(ReplayedEntry.same(both, both.reversed())).isFalse();
  }
}
