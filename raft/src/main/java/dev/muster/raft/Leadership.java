package dev.muster.raft;

import io.microraft.QueryPolicy;
import io.microraft.RaftNode;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Optional;

/**
 * The time in which this member leads. Entries that come while others are on their way go together.
 * All but what {@link SharedLog.Term} offers is for tasks of the host.
 */
final class Leadership implements SharedLog.Term {
  private static final int TOGETHER = 256;
  private static final int TOGETHER_BYTES = 128 << 10;

  /** Clocks may differ by a tenth in how fast they go. */
  private static final long ALONE_NS = ScaledClock.SILENCE_NS / 10 * 9;

  private static final long CONFIRM_NS = ScaledClock.SILENCE_NS / 6;

  private record Pending(JournalStateMachine.Entry entry, Runnable durable) {}

  private final RaftNode node;
  private final SharedLog.Host host;
  private final boolean sole; // No other member could lead, so nothing needs confirming.
  private final long number;
  private final List<byte[]> entries;
  private final byte[] note;
  private final Runnable lost;
  private final Deque<Pending> pending = new ArrayDeque<>();
  private final List<Runnable> unconfirmed = new ArrayList<>();
  private boolean sending;
  private volatile boolean over;
  private volatile long aloneUntilNs;

  /**
   * Begins.
   *
   * @param askedNs when the others were asked who have agreed to it
   * @param lost told when an entry may not count any more
   */
  Leadership(
      RaftNode node,
      SharedLog.Host host,
      long number,
      List<byte[]> entries,
      byte[] note,
      long askedNs,
      Runnable lost) {
    this.node = node;
    this.host = host;
    this.sole = node.getInitialMembers().getMembers().size() == 1;
    this.number = number;
    this.entries = entries;
    this.note = note;
    this.lost = lost;
    this.aloneUntilNs = askedNs + ALONE_NS;
    if (!sole) {
      confirm();
    }
  }

  /** Nothing more is appended. */
  void end() {
    over = true;
    pending.clear();
    unconfirmed.clear();
  }

  /** Another member may lead from now on, so no command may leave this one. */
  void resign() {
    end();
    aloneUntilNs = host.nowNs();
  }

  @Override
  public long number() {
    return number;
  }

  @Override
  public List<byte[]> entries() {
    return entries;
  }

  /** A member that votes for another one has given it up before. */
  @Override
  public boolean alone() {
    return (sole ? !over : host.nowNs() - aloneUntilNs < 0)
        && node.getLocalEndpoint().equals(node.getTerm().getLeaderEndpoint());
  }

  /**
   * Confirms leadership with a quorum. A follower that answers has received a message from this
   * leader after the query began, and accepts no other leader before its heartbeat timeout.
   */
  private void confirm() {
    if (over) {
      return;
    }
    long askedNs = host.nowNs();
    node.query(
            JournalStateMachine.nothing(),
            QueryPolicy.LINEARIZABLE,
            Optional.empty(),
            Optional.empty())
        .whenComplete((_, failure) -> {
          if (failure == null && !over) {
            aloneUntilNs = Math.max(aloneUntilNs, askedNs + ALONE_NS);
            host.execute(this::confirmed);
          }
        });
    host.schedule(this::confirm, CONFIRM_NS);
  }

  private void confirmed() {
    if (!over && alone()) { // else a later answer may say so
      var tasks = List.copyOf(unconfirmed);
      unconfirmed.clear();
      tasks.forEach(Runnable::run);
    }
  }

  @Override
  public void whenConfirmed(Runnable task) {
    host.execute(() -> {
      if (!over) {
        unconfirmed.add(task);
      }
    });
  }

  @Override
  public void append(byte[] entry, boolean begins, Runnable durable) {
    var kind = begins ? JournalStateMachine.Kind.BEGINS : JournalStateMachine.Kind.GOES_ON;
    add(new JournalStateMachine.Entry(entry, kind), durable);
  }

  @Override
  public byte[] note() {
    return note.clone();
  }

  @Override
  public void note(byte[] next) {
    add(new JournalStateMachine.Entry(next, JournalStateMachine.Kind.NOTE), () -> {});
  }

  private void add(JournalStateMachine.Entry entry, Runnable durable) {
    host.execute(() -> {
      if (!over) {
        pending.add(new Pending(entry, durable));
        send();
      }
    });
  }

  private void send() {
    if (sending || pending.isEmpty()) {
      return;
    }
    sending = true;
    var together = new ArrayList<Pending>();
    long bytes = 0;
    while (!pending.isEmpty() && together.size() < TOGETHER && bytes < TOGETHER_BYTES) {
      together.add(pending.peek());
      bytes += pending.poll().entry().bytes().length;
    }
    node.replicate(
            JournalStateMachine.append(number, together.stream().map(Pending::entry).toList()))
        .whenComplete((answer, failure) -> {
          boolean counts = failure == null && Boolean.TRUE.equals(answer.getResult());
          host.execute(() -> sent(together, counts));
        });
  }

  private void sent(List<Pending> together, boolean counts) {
    sending = false;
    if (over) {
      return;
    }
    if (counts) {
      together.forEach(each -> each.durable().run());
      send();
    } else {
      lost.run();
    }
  }
}
