package dev.muster.benchmarks.frameworks;

import java.util.Locale;

/** A training framework that has a script in this package. */
public enum Framework {
  TRAINER,
  TRL,
  LIGHTNING,
  ACCELERATE,
  FABRIC;

  String script() {
    return "with_" + this + ".py";
  }

  @Override
  public String toString() {
    return name().toLowerCase(Locale.ROOT);
  }
}
