package dev.muster.worker.agent;

import static dev.muster.worker.agent.AgentFixture.worker;
import static dev.muster.worker.agent.AgentFixtures.launchWorker;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.Generation;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.MasterAddresses;
import java.util.List;
import org.junit.jupiter.api.Test;

class HistoryDutyTest {
  private final AgentFixture agent = new AgentFixture();

  private void trainsInFirstRound() {
    agent.on(new AgentEvent.RoundKnown(1)).welcomed(MasterAddresses.incarnation(1, 3));
    agent.ready(2).running(2);
  }

  private ToMaster.Register registersIn(long round) {
    agent.on(new AgentEvent.LinkDown("reset")).clear();
    agent.on(new AgentEvent.RoundKnown(round)).on(new AgentEvent.LinkUp());
    return agent.fx.sent(ToMaster.Register.class).getLast();
  }

  @Test
  void givenGroup_whenRegistering_thenOnlyMastersOfLaterRoundsAreToldOfIt() {
    trainsInFirstRound();
    agent.order(new ToAgent.SaveEvery(new Generation(1), 64));
    agent.on(new AgentEvent.Said(worker(1), new FromWorker.Parts(1, List.of(0, 0))));
    assertThat(agent.fx.sent(ToMaster.PartsHeld.class)).as("only rank 0 is passed on").isEmpty();

    assertThat(registersIn(1).history().form()).isNull();
    var history = registersIn(2).history();

    assertThat(history.form().group()).isEqualTo(AgentFixture.group(1, 0, 1));
    assertThat(history.saveEvery()).isEqualTo(64);
    assertThat(history.parts()).containsExactly(0, 0);
    assertThat(history.nextWorker()).isEqualTo(2);
  }

  @Test
  void givenNewRound_whenMasterOfTheFormerWelcomes_thenItIsNotObeyed() {
    trainsInFirstRound();
    registersIn(2);

    agent.welcomed(MasterAddresses.incarnation(1, 4)).order(launchWorker(worker(2)));

    assertThat(agent.fx.performed).noneMatch(AgentAction.LaunchProcess.class::isInstance);
    assertThat(agent.fx.sent(ToMaster.Refused.class)).isNotEmpty();
  }

  @Test
  void givenNewRound_whenItsMastersStartSlowly_thenRanksOutliveOneLeaseButNotAll() {
    trainsInFirstRound();
    agent.on(new AgentEvent.LinkDown("reset")).advanceMs(5_000).on(new AgentEvent.RoundKnown(2));

    agent.advanceMs(44_000);
    assertThat(agent.fx.performed).noneMatch(AgentAction.Signal.class::isInstance);
    agent.advanceMs(2_000);
    assertThat(agent.fx.performed).anyMatch(AgentAction.Signal.class::isInstance);
  }

  @Test
  void givenLogsOfEarlierAgents_whenRegistering_thenTheirNumbersCountAsUsed() {
    agent.on(new AgentEvent.FormerWorkers(7, new Generation(3)));

    var register = registersIn(2);

    assertThat(register.history().nextWorker()).isEqualTo(7);
    assertThat(register.seen()).isEqualTo(new Generation(3));
  }
}
