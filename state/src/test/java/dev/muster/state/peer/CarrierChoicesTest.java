package dev.muster.state.peer;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;

import java.net.InetSocketAddress;
import org.junit.jupiter.api.Test;

class CarrierChoicesTest {
  private static final InetSocketAddress B = InetSocketAddress.createUnresolved("b", 1);
  private static final InetSocketAddress C = InetSocketAddress.createUnresolved("c", 1);

  private final CarrierChoices choices = new CarrierChoices();

  @Test
  void givenTwoTimes_whenCompared_thenTcpWinsOnlyByHalfAsMuchAgain() {
    assertThat(CarrierChoices.tcpClearlyFaster(100, 150)).isFalse();
    assertThat(CarrierChoices.tcpClearlyFaster(100, 151)).isTrue();
  }

  @Test
  void givenAProbeThatPassed_whenMeasuredOnce_thenNothingIsDueOrNewsAgain() {
    assertThat(choices.checkDue(B, true, 0)).isFalse();
    assertThat(choices.chooseAeron(B, false)).isTrue();
    assertThat(choices.checkDue(B, false, 0)).isFalse();
    assertThat(choices.checkDue(B, true, 0)).isTrue();
    assertThat(choices.chooseAeron(B, true)).isFalse();
    assertThat(choices.checkDue(B, true, Long.MAX_VALUE)).isFalse();
    assertThat(choices.usesAeron(B)).isTrue();
    assertThat(choices.usesAeron(C)).isFalse();
  }

  @Test
  void givenAeronThatPassesChecksButFailsTransfers_whenRetried_thenEverMoreRarely() {
    long nowNs = 0;
    for (int seconds : new int[] {10, 20, 40, 80, 160, 320, 600, 600}) {
      assertThat(choices.chooseTcp(B, nowNs)).isTrue();
      nowNs += SECONDS.toNanos(seconds);
      assertThat(choices.checkDue(B, true, nowNs - 1)).isFalse();
      assertThat(choices.checkDue(B, true, nowNs)).isTrue();
      assertThat(choices.chooseAeron(B, true)).isTrue();
    }
  }

  @Test
  void givenAProbeThatWasLateOrFailed_whenAnotherPeerComes_thenNoTransferWaitsUntilOnePasses() {
    assertThat(choices.worthWaiting()).isTrue();
    choices.waitedInVain();
    assertThat(choices.worthWaiting()).isFalse();
    choices.chooseAeron(B, false);
    assertThat(choices.worthWaiting()).isTrue();
    choices.chooseTcp(C, 0);
    assertThat(choices.worthWaiting()).isFalse();
  }
}
