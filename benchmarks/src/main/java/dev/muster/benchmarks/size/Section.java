package dev.muster.benchmarks.size;

import java.util.Locale;

/** The parts of the benchmark that can run alone. */
public enum Section {
  DEVICES,
  DCP,
  MEMORY,
  RESTART,
  DISK,
  BUCKET;

  @Override
  public String toString() {
    return name().toLowerCase(Locale.ROOT);
  }
}
