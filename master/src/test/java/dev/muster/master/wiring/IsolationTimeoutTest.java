package dev.muster.master.wiring;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class IsolationTimeoutTest {
  private static final long START_NS = Long.MAX_VALUE - 5; // clocks may overflow
  private final IsolationTimeout solitude = new IsolationTimeout();

  private boolean ends(long afterNs, boolean led, boolean gone) {
    return solitude.look(START_NS + afterNs, led, gone).isPresent();
  }

  @Test
  void givenAMasterThatWaitsForItsFirstLeader_whenNobodyElseIsThere_thenItWaitsOn() {
    assertThat(ends(0, false, true)).isFalse();
    assertThat(ends(2 * IsolationTimeout.SILENT_NS, false, true)).isFalse();
  }

  @Test
  void givenARunThatHadALeader_whenAllOthersAreGone_thenItEndsAndSaysWhy() {
    assertThat(ends(0, true, false)).isFalse();
    assertThat(ends(1, false, true)).isFalse();
    assertThat(ends(IsolationTimeout.GONE_NS / 2, false, false)).as("one is back").isFalse();
    assertThat(ends(IsolationTimeout.GONE_NS + 1, false, true)).isFalse();
    assertThat(solitude.look(START_NS + 2 * IsolationTimeout.GONE_NS, false, true))
        .hasValueSatisfying(why -> assertThat(why).contains("the run has ended meanwhile"));
  }

  @Test
  void givenAMasterThatIsCutOff_whenItHearsNobodyForTenMinutes_thenItEnds() {
    assertThat(ends(0, true, false)).isFalse();
    assertThat(ends(IsolationTimeout.SILENT_NS - 1, false, false)).isFalse();
    assertThat(ends(IsolationTimeout.SILENT_NS, false, false)).isTrue();
  }

  @Test
  void givenAMasterThatIsCutOff_whenItHearsOfALeaderInTime_thenItStays() {
    assertThat(ends(0, true, false)).isFalse();
    assertThat(ends(IsolationTimeout.SILENT_NS - 1, true, false)).isFalse();
    assertThat(ends(IsolationTimeout.SILENT_NS + 1, false, false)).isFalse();
  }
}
