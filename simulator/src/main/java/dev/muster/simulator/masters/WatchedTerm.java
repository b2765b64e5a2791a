package dev.muster.simulator.masters;

import dev.muster.raft.SharedLog;
import java.util.List;

/** A term that reports each entry to the world once the entry is committed. */
record WatchedTerm(SharedLog.Term term, SharedMasters masters, MasterMachine machine)
    implements SharedLog.Term {
  WatchedTerm {
    masters.leads(machine, term);
  }

  @Override
  public long number() {
    return term.number();
  }

  @Override
  public List<byte[]> entries() {
    return term.entries();
  }

  @Override
  public void append(byte[] entry, boolean begins, Runnable durable) {
    term.append(
        entry,
        begins,
        () -> {
          masters.counts(number(), entry, begins);
          durable.run();
        });
  }

  @Override
  public byte[] note() {
    return term.note();
  }

  @Override
  public void note(byte[] note) {
    term.note(note);
  }

  @Override
  public void whenConfirmed(Runnable task) {
    term.whenConfirmed(task);
  }

  @Override
  public boolean alone() {
    return term.alone();
  }
}
