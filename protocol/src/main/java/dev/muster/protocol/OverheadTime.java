package dev.muster.protocol;

/** The time that Muster has taken from a rank's training, by purpose. */
public record OverheadTime(long bookkeepingNs, long checksNs, long snapshotsNs) {
  /** Also stands for a rank that does not measure it. */
  public static final OverheadTime NONE = new OverheadTime(0, 0, 0);

  /** Returns the sum over all purposes. */
  public long totalNs() {
    return bookkeepingNs + checksNs + snapshotsNs;
  }

  /** Returns the sum for each purpose. */
  public OverheadTime plus(OverheadTime other) {
    return new OverheadTime(
        bookkeepingNs + other.bookkeepingNs,
        checksNs + other.checksNs,
        snapshotsNs + other.snapshotsNs);
  }

  /** Returns the growth since an earlier reading. A counter that was reset adds nothing. */
  public OverheadTime since(OverheadTime earlier) {
    return new OverheadTime(
        Math.max(0, bookkeepingNs - earlier.bookkeepingNs),
        Math.max(0, checksNs - earlier.checksNs),
        Math.max(0, snapshotsNs - earlier.snapshotsNs));
  }
}
