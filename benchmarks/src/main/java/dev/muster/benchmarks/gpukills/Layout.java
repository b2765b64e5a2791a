package dev.muster.benchmarks.gpukills;

import java.util.Locale;

/** How {@code killed.py} distributes its model. */
public enum Layout {
  DDP(3),
  FSDP2(2),
  HSDP(4),
  TP(2);

  private final int ranks;

  Layout(int ranks) {
    this.ranks = ranks;
  }

  /** The world size. */
  public int ranks() {
    return ranks;
  }

  @Override
  public String toString() {
    return name().toLowerCase(Locale.ROOT);
  }
}
