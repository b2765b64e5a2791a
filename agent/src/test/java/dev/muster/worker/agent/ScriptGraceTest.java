package dev.muster.worker.agent;

import static dev.muster.worker.agent.AgentFixture.MS;
import static dev.muster.worker.agent.AgentFixture.worker;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.Generation;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.local.ToWorker;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import org.junit.jupiter.api.Test;

/** A script that has been given the signal of a stop has its whole grace period from then on. */
class ScriptGraceTest {
  private final AgentFixture node = new AgentFixture().welcomed().ready(1);

  @Test
  void givenStop_whenTheScriptGetsItsSignal_thenItIsLeftAloneForThirtySeconds() {
    node.order(new ToAgent.Shutdown(5_000 * MS, "stop")).advanceMs(1_000);
    node.on(new AgentEvent.Said(worker(0), new FromWorker.Handling(15)));
    node.order(new ToAgent.Shutdown(5_000 * MS, "the node's own notice"));
    for (int second = 0; second < 29; second++) {
      var beat = node.advanceMs(1_000).sent(ToMaster.Beat.class).getLast().nodes().getFirst();
      node.order(new ToAgent.Lease(beat.sequence(), Generation.NONE, false));
    }
    assertThat(node.fx.performed(AgentAction.Signal.class)).isEmpty();
    assertThat(node.advanceMs(1_000).fx.performed(AgentAction.Signal.class))
        .containsExactly(new AgentAction.Signal(worker(0), AgentAction.Signal.Kind.KILL));
  }

  @Test
  void givenSignalToOneRank_whenItsScriptHandlesIt_thenItIsPassedOnAndNothingIsKilled() {
    node.on(new AgentEvent.Said(worker(0), new FromWorker.Signalled(15, true)));
    node.clear().advanceMs(Agent.ALONE_NS / MS);
    assertThat(node.fx.performed(AgentAction.Signal.class)).isEmpty();
    assertThat(node.fx.performed(AgentAction.Tell.class))
        .containsExactly(new AgentAction.Tell(worker(0), new ToWorker.Interrupt(15, true)));
  }
}
