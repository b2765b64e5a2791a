package dev.muster.master.jmx;

/**
 * {@code dev.muster:type=Worker,node=<name>,number=<n>}; exists while the master knows the process
 * as alive.
 */
@Description("One worker process as the master sees it")
public interface WorkerMXBean {
  @Description("Node on which it runs")
  String getNode();

  @Description("Order of launch on its node")
  int getNumber();

  @Description("Process id on that host")
  long getPid();

  @Description("Rank in the current group, -1 for a spare")
  int getRank();

  @Description("MEMBER or SPARE")
  String getState();

  @Description("Last step it applied")
  long getStep();

  @Description("Time since its last progress, in seconds; NaN when unknown")
  double getProgressAgeSeconds();

  @Description("Resident memory, shared pages included, in bytes; -1 when unknown")
  long getMemoryBytes();

  @Description("Kills its process; a spare or a new one takes its rank")
  OperationResult replace(
      @Description("Reason, for the log") String reason,
      @Description("NODE/NUMBER of the worker, to confirm") String confirm);

  @Description("Java or Python stacks of its threads; the process keeps running")
  String stack();
}
