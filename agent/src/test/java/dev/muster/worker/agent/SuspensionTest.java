package dev.muster.worker.agent;

import static dev.muster.worker.agent.AgentFixture.LEASE_NS;
import static dev.muster.worker.agent.AgentFixture.MS;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.Generation;
import dev.muster.protocol.message.ToAgent;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Only a node that no other node could replace outlives a pause that is longer than its lease. */
class SuspensionTest {
  private static AgentFixture leased(String door, boolean onlyNode) {
    var node = new AgentFixture(door).welcomed().ready(2);
    return node.order(new ToAgent.Lease(1, Generation.NONE, onlyNode));
  }

  private static long wardenWaitsNs(AgentFixture node) {
    return node.fx.performed(AgentAction.RenewLease.class).getLast().deadlineNs() - node.fx.nowNs();
  }

  private static boolean kills(AgentFixture node) {
    return !node.fx.performed(AgentAction.Signal.class).isEmpty();
  }

  @ParameterizedTest
  @CsvSource({"127.0.0.1:9, true, true", "127.0.0.1:9, false, false", "10.0.0.1:9, true, false"})
  void givenLongPause_thenOnlyTheOnlyNodeOnLoopbackKeepsItsWorkers(
      String door, boolean onlyNode, boolean keeps) {
    var node = leased(door, onlyNode);
    assertThat(wardenWaitsNs(node) > LEASE_NS).isEqualTo(keeps);
    node.fx.stall(100 * LEASE_NS);
    assertThat(kills(node.advanceMs(1000))).isNotEqualTo(keeps);
  }

  @Test
  void givenOnlyNode_whenItsMasterRenewsNothing_thenTheAgentStillEnforcesTheLease() {
    assertThat(kills(leased("127.0.0.1:9", true).advanceMs(LEASE_NS / MS))).isTrue();
  }

  @Test
  void givenOnlyNode_whenItsLinkEndsOrAnotherNodeJoins_thenTheWardenEnforcesTheLeaseAgain() {
    var unlinked = leased("127.0.0.1:9", true).on(new AgentEvent.LinkDown("reset"));
    assertThat(wardenWaitsNs(unlinked)).isEqualTo(LEASE_NS);
    var joined = leased("127.0.0.1:9", true).order(new ToAgent.Lease(2, Generation.NONE, false));
    assertThat(wardenWaitsNs(joined)).isEqualTo(LEASE_NS);
  }
}
