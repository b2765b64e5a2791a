package dev.muster.benchmarks.overhead;

/**
 * A job's CPU time in seconds.
 *
 * @param services the part of Muster's master, agent and command
 */
record Cpu(double all, double services) {
  static final Cpu NONE = new Cpu(0, 0);

  Cpu plus(Cpu other) {
    return new Cpu(all + other.all, services + other.services);
  }

  Cpu minus(Cpu other) {
    return new Cpu(all - other.all, services - other.services);
  }
}
