package dev.muster.simulator.actors;

import dev.muster.raft.SharedLog;
import java.util.ArrayList;
import java.util.List;

/**
 * The log of a single master in virtual time: the bytes of its entries, which outlive the simulated
 * process as a file would.
 */
final class VirtualJournal implements SharedLog.Term {
  private final List<byte[]> entries = new ArrayList<>();
  private boolean kept = true;

  /** Weeks of a large cluster have millions of entries, which no master will read in this world. */
  void neverRead() {
    kept = false;
  }

  /** The next master finds only so many entries. */
  void tear(int left) {
    entries.subList(Math.min(left, entries.size()), entries.size()).clear();
  }

  @Override
  public long number() {
    return 1;
  }

  @Override
  public List<byte[]> entries() {
    return List.copyOf(entries);
  }

  /** Keeps the entries before a balance too, as the world's copy of the journal does. */
  @Override
  public void append(byte[] entry, boolean begins, Runnable durable) {
    if (kept) {
      entries.add(entry);
    }
    durable.run();
  }

  @Override
  public byte[] note() {
    return new byte[0];
  }

  @Override
  public void note(byte[] note) {
    throw new UnsupportedOperationException("a single master keeps its tokens in its folder");
  }

  @Override
  public boolean alone() {
    return true;
  }

  @Override
  public void whenConfirmed(Runnable task) {
    task.run();
  }
}
