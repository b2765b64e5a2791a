package dev.muster.master.jmx;

/** {@code dev.muster:type=Data,job=<name>}. */
@Description("What the training reads")
public interface DataMXBean {
  @Description("What the trainer counts, for example tokens")
  String getUnit();

  @Description("Throughput of the whole group, in units a second; NaN when unknown")
  double getUnitsPerSecond();

  @Description("Units that one step of the whole group uses, a number; NaN when unknown")
  double getUnitsPerStep();

  @Description("Ranges that were asked for and refused, a number")
  long getRefusedRangesTotal();

  @Description("What went wrong last with data, in words; empty: nothing")
  String getLastProblem();
}
