package dev.muster.master.jmx;

/** {@code dev.muster:type=Data,job=<name>}. */
@Description("Training data and throughput")
public interface DataMXBean {
  @Description("What the trainer counts, for example tokens")
  String getUnit();

  @Description("Throughput of the whole group, in units per second; NaN when unknown")
  double getUnitsPerSecond();

  @Description("Number of units in one step of the whole group; NaN when unknown")
  double getUnitsPerStep();

  @Description("Number of data range requests that were refused")
  long getRefusedRangesTotal();

  @Description("Description of the last data error; empty if none")
  String getLastProblem();
}
