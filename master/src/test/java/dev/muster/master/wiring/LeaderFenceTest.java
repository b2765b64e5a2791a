package dev.muster.master.wiring;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.NodeId;
import dev.muster.protocol.PeerId;
import dev.muster.protocol.message.Message;
import dev.muster.protocol.message.ToAgent;
import dev.muster.raft.SharedLog;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class LeaderFenceTest {
  private static final PeerId NODE = PeerId.agent(new NodeId("a"));

  /** A term that the test confirms or leaves unconfirmed. */
  private static final class Term implements SharedLog.Term {
    private final List<Runnable> waiting = new ArrayList<>();
    private boolean alone = true;

    void confirmed() {
      alone = true;
      var tasks = List.copyOf(waiting);
      waiting.clear();
      tasks.forEach(Runnable::run);
    }

    @Override
    public long number() {
      return 1;
    }

    @Override
    public List<byte[]> entries() {
      return List.of();
    }

    @Override
    public void append(byte[] entry, boolean begins, Runnable durable) {
      throw new UnsupportedOperationException();
    }

    @Override
    public byte[] note() {
      return new byte[0];
    }

    @Override
    public void note(byte[] note) {
      throw new UnsupportedOperationException();
    }

    @Override
    public boolean alone() {
      return alone;
    }

    @Override
    public void whenConfirmed(Runnable task) {
      waiting.add(task);
    }
  }

  private final Term term = new Term();
  private final List<Message> sent = new ArrayList<>();
  private final LeaderFence orders = new LeaderFence(term, (_, message) -> sent.add(message));

  private static Message order(long generation) {
    return new ToAgent.Elsewhere("g" + generation);
  }

  @Test
  void givenTheMasterMayNotLeadAnyMore_thenOrdersWaitInTheirOrderUntilItIsConfirmed() {
    orders.send(NODE, order(1));
    term.alone = false;
    orders.send(NODE, order(2));
    term.alone = true;
    orders.send(NODE, order(3)); // not before the second
    assertThat(sent).containsExactly(order(1));

    term.confirmed();
    orders.send(NODE, order(4));

    assertThat(sent).containsExactly(order(1), order(2), order(3), order(4));
  }

  @Test
  void givenAnotherMasterLeads_thenNobodyGetsWhatWaited() {
    term.alone = false;
    orders.send(NODE, order(1));
    term.waiting.clear(); // as a term does that has ended

    assertThat(sent).isEmpty();
  }
}
