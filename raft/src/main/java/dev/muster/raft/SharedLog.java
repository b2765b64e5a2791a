package dev.muster.raft;

import java.util.List;
import java.util.concurrent.CompletionStage;

/**
 * One member's end of the journal of a run, which its masters replicate. An entry is committed once
 * a majority has it on disk, and the leader has all committed entries.
 */
public interface SharedLog {
  /** What surrounds a member, so that it can live in virtual time. */
  interface Host {
    /** Monotonic. */
    long nowNs();

    /** Runs tasks one after the other in this order, never within this call. Any thread. */
    void execute(Runnable task);

    /** The same, later. */
    void schedule(Runnable task, long delayNs);

    /** To another member: may be lost, late or come twice. Does not block. */
    void send(String address, byte[] message);
  }

  /** Told of each change by a task of the host. */
  interface Listener {
    /** This member leads from now on. */
    void leads(Term term);

    /**
     * It does not, or not any more: entries of its term that are not durable yet may never be.
     *
     * @param leader address of who does; empty: not known
     */
    void follows(String leader);

    /** Receives the new value that is replicated with the journal, on leader and followers. */
    default void noted(byte[] note) {}

    /** This member can take no part; the sentence says why and what helps. */
    void failed(String reason);

    /** The others have given this member's place to another one. */
    default void replaced(String reason) {
      failed(reason);
    }
  }

  /** The time in which one member leads. */
  interface Term {
    /** Returns the term's number: 1 for the run's first leader, and larger than any before. */
    long number();

    /** All that counted when it began, oldest first; from the newest that begins on. */
    List<byte[]> entries();

    /**
     * Appends; any thread.
     *
     * @param begins no entry before it is needed
     * @param durable run once it counts; in the order of the appends
     */
    void append(byte[] entry, boolean begins, Runnable durable);

    /** What all members knew beside the journal when it began; empty: nothing yet. */
    byte[] note();

    /**
     * Replaces that for all of them, at once or when they come back; any thread.
     *
     * @param note not empty
     */
    void note(byte[] note);

    /** Whether no other member can lead yet: what must not be said twice is said only then. */
    boolean alone();

    /** Runs it by a task of the host once that was confirmed anew; never, if another one leads. */
    void whenConfirmed(Runnable task);
  }

  /** Returns the committed entries that this member knows of, as in {@link Term#entries}. */
  CompletionStage<List<byte[]>> entries();

  /** Whether all members have met, now or before this one's last start. Any thread. */
  default boolean isFounded() {
    return true;
  }

  /** Takes what {@link Host#send} of another member was given. Any thread. */
  void received(byte[] message);

  /**
   * Prepares this member's exit: it never leads again, and if it leads now, another one takes over
   * without waiting for its silence. Any thread.
   *
   * @return complete once another one leads, or after a short time
   */
  CompletionStage<Void> resign();

  /** Ends it; the file is free once the stage is complete. Any thread. */
  CompletionStage<Void> close();
}
