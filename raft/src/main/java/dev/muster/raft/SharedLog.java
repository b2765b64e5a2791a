package dev.muster.raft;

import java.util.List;
import java.util.concurrent.CompletionStage;

/**
 * One member's end of the journal of a run, which its masters replicate. An entry is committed once
 * a majority has it on disk, and the leader has all committed entries.
 */
public interface SharedLog {
  /** A member's clock, thread and network, which a simulation can replace. */
  interface Host {
    /** Returns the time of a monotonic clock. */
    long nowNs();

    /** Runs tasks one after the other in this order, never within this call. Thread-safe. */
    void execute(Runnable task);

    /** Like {@link #execute}, but after a delay. */
    void schedule(Runnable task, long delayNs);

    /** Sends a message to another member, without blocking. It may be lost, late or duplicated. */
    void send(String address, byte[] message);
  }

  /** Is notified of each change, in a task of the host. */
  interface Listener {
    /** This member leads from now on. */
    void leads(Term term);

    /**
     * This member does not lead. Entries of its term that are not durable yet may be lost.
     *
     * @param leader the leader's address; empty if it is not known
     */
    void follows(String leader);

    /** Receives the new value that is replicated with the journal, on leader and followers. */
    default void noted(byte[] note) {}

    /** This member cannot take part; the reason names the cause and the remedy. */
    void failed(String reason);

    /** The other members have given this member's place to a new member. */
    default void replaced(String reason) {
      failed(reason);
    }
  }

  /** The time in which one member leads. */
  interface Term {
    /** Returns the term's number: 1 for the run's first leader, and larger than any before. */
    long number();

    /**
     * Returns the entries that were committed when the term began, oldest first, from the newest
     * entry that begins the journal.
     */
    List<byte[]> entries();

    /**
     * Appends an entry. Thread-safe.
     *
     * @param begins whether the journal begins with this entry, so that no earlier entry is needed
     * @param durable runs once the entry is committed, in the order of the appends
     */
    void append(byte[] entry, boolean begins, Runnable durable);

    /** Returns the note that was replicated with the journal when the term began; empty if none. */
    byte[] note();

    /**
     * Replaces the note on all members, at once or when they return. Thread-safe.
     *
     * @param note not empty
     */
    void note(byte[] note);

    /** Returns whether no other member can lead yet. Only then may a leader send commands. */
    boolean alone();

    /**
     * Runs the task on the host once a majority has confirmed this leader again; never, if another
     * member leads.
     */
    void whenConfirmed(Runnable task);
  }

  /** Returns the committed entries that this member knows of, as in {@link Term#entries}. */
  CompletionStage<List<byte[]>> entries();

  /** Whether all members have met, now or before this member's last start. Thread-safe. */
  default boolean isFounded() {
    return true;
  }

  /** Takes a message that another member has passed to {@link Host#send}. Thread-safe. */
  void received(byte[] message);

  /**
   * Prepares this member's exit: the member never leads again, and if it leads now, another member
   * takes over without waiting for a timeout. Thread-safe.
   *
   * @return a stage that completes once another member leads, or after a short time
   */
  CompletionStage<Void> resign();

  /** Ends this member; the file is free once the stage is complete. Thread-safe. */
  CompletionStage<Void> close();
}
