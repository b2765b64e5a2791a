package dev.muster.raft;

import io.microraft.QueryPolicy;
import io.microraft.RaftNode;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Optional;

/**
 * The time in which this member leads. Entries that arrive during a replication are sent as one
 * batch. Except for the methods of {@link SharedLog.Term}, only tasks of the host may call it.
 */
final class Leadership implements SharedLog.Term {
  private static final int BATCH_ENTRIES = 256;
  private static final int BATCH_BYTES = 128 << 10;

  /** The rates of two clocks may differ by a tenth. */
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
   * Begins the leadership.
   *
   * @param askedNs when this member sent the claim that a majority has accepted
   * @param lost notified when an entry may have failed to commit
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

  /** Another member may lead from now on, so no command may leave this member. */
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

  /** A member gives up its leadership before it votes for another member. */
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
    if (!over && alone()) { // otherwise a later answer may confirm this leader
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
    var batch = new ArrayList<Pending>();
    long bytes = 0;
    while (!pending.isEmpty() && batch.size() < BATCH_ENTRIES && bytes < BATCH_BYTES) {
      batch.add(pending.peek());
      bytes += pending.poll().entry().bytes().length;
    }
    node.replicate(JournalStateMachine.append(number, batch.stream().map(Pending::entry).toList()))
        .whenComplete((answer, failure) -> {
          boolean counts = failure == null && Boolean.TRUE.equals(answer.getResult());
          host.execute(() -> sent(batch, counts));
        });
  }

  private void sent(List<Pending> batch, boolean counts) {
    sending = false;
    if (over) {
      return;
    }
    if (counts) {
      batch.forEach(each -> each.durable().run());
      send();
    } else {
      lost.run();
    }
  }
}
