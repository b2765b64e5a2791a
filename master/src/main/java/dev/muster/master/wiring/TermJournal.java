package dev.muster.master.wiring;

import dev.muster.raft.SharedLog;
import dev.muster.worker.actor.Journal;
import java.util.function.Consumer;

/** The journal of a master that leads, in the encoding that all versions read. */
public final class TermJournal implements Journal {
  private final SharedLog.Term term;
  private final JobCodec codec = new JobCodec();

  /** Creates the journal of a term that has just begun. */
  public TermJournal(SharedLog.Term term) {
    this.term = term;
  }

  /**
   * Reads the entries that were committed when the term began, oldest first. Call this before
   * anything is appended.
   */
  public void read(Consumer<Object> entries) {
    term.entries().forEach(entry -> entries.accept(codec.decode(entry)));
  }

  @Override
  public void append(Object entry, Runnable durable) {
    var bytes = codec.encode(entry);
    term.append(bytes, JobCodec.isBalance(bytes), durable);
  }
}
