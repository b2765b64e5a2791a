package dev.muster.simulator.check;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;

/**
 * What a master was told is in the journal for good, every later one has, in the same order. What
 * was on its way may be there, too.
 */
final class JournalKept extends Invariant {
  private static final byte BALANCE = 14; // of entries that begin a journal, their first byte

  private final List<ByteBuffer> counts = new ArrayList<>(); // since the last that begins it
  private long newest;
  private long begun; // anew: the last term in which it was

  @Override
  public void leads(long nowNs, int master, long term, List<byte[]> entries) {
    if (term <= newest) {
      violated(
          nowNs, "a term number was reused or went backwards: newest=" + newest + " term=" + term);
    }
    newest = term;
    var kept = entries.stream().map(ByteBuffer::wrap).toList();
    if (!follows(kept)) {
      violated(
          nowNs,
          "committed entries were lost: master=%d term=%d expected=%d entries actual=%d"
              .formatted(master, term, counts.size(), kept.size()));
    }
    counts.clear();
    counts.addAll(kept);
  }

  /** Or a later entry that begins the journal was on its way: then all before it was there. */
  private boolean follows(List<ByteBuffer> kept) {
    if (counts.isEmpty()) {
      return true;
    }
    int first = kept.isEmpty() ? -1 : counts.indexOf(kept.getFirst());
    if (first < 0) {
      return !kept.isEmpty() && kept.getFirst().get(0) == BALANCE;
    }
    var left = counts.subList(first, counts.size());
    return left.size() <= kept.size() && kept.subList(0, left.size()).equals(left);
  }

  @Override
  public void journalled(long nowNs, long term, byte[] entry, boolean begins) {
    var bytes = ByteBuffer.wrap(entry);
    if (term < newest) { // that master does not know yet that it was followed
      if (begun <= term && !begins && !counts.contains(bytes)) {
        violated(nowNs, "the next master lacks a committed entry: term=" + term);
      }
      return;
    }
    if (begins) {
      counts.clear();
      begun = term;
    }
    counts.add(bytes);
  }
}
