package dev.muster.master.wiring;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.master.job.state.JobEvent;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.message.ToMaster;
import dev.muster.raft.SharedLog;
import dev.muster.worker.link.NodeLinks;
import java.lang.reflect.Proxy;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** Requests of operators that arrive while the masters elect a leader. */
class MasterRelayTest {
  private static final NodeId NODE = new NodeId("a");

  private final List<JobEvent> events = new ArrayList<>();
  private final LeaderInbox.Place core =
      new LeaderInbox.Place() {
        @Override
        public void tell(JobEvent event) {
          events.add(event);
        }

        @Override
        public void end() {}
      };

  /** Returns an object whose methods do nothing, and give a first term's empty log. */
  private static <T> T idle(Class<T> type) {
    return type.cast(
        Proxy.newProxyInstance(
            type.getClassLoader(),
            new Class<?>[] {type},
            (_, method, _) -> method.getReturnType() == long.class ? (Object) 1L : List.of()));
  }

  @Test
  void givenNoLeader_whenNodeIsDrained_thenTheNextLeaderGetsTheRequest() {
    var who = new LeaderTracker("own", Runnable::run, _ -> core, _ -> {}, _ -> {});
    who.serves(idle(NodeLinks.class));

    new MasterRelay("own", null, who, null, null, null, null).drain(NODE, "repair");
    who.leads(idle(SharedLog.Term.class));

    var leaving = new ToMaster.Leaving(NODE, "repair", ToMaster.Leaving.UNHURRIED_NS);
    assertThat(events).containsExactly(new JobEvent.FromAgent(NODE, leaving));
  }

  @Test
  void givenNewLeader_whenAgentHasNotBeenWelcomed_thenCommandWaitsForItsFirstHeartbeat() {
    var inbox = new LeaderInbox();
    var sent = new ArrayList<String>();
    inbox.whenWelcomed(NODE, () -> sent.add("early"));
    inbox.received(
        NODE,
        new ToMaster.Register(
            NODE,
            1,
            "host",
            1,
            Generation.NONE,
            List.of(),
            List.of(),
            "",
            List.of(),
            "",
            "",
            0,
            Map.of(),
            null));
    assertThat(sent).isEmpty();

    inbox.received(NODE, new ToMaster.Beat(List.of()));
    inbox.whenWelcomed(NODE, () -> sent.add("late"));

    assertThat(sent).containsExactly("early", "late");
  }
}
