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

  @Description("Number of its process on that host")
  long getPid();

  @Description("Place in the current group, -1 for a spare")
  int getRank();

  @Description("MEMBER or SPARE")
  String getState();

  @Description("Last step it applied")
  long getStep();

  @Description("Since its last sign of progress, in seconds; NaN when unknown")
  double getProgressAgeSeconds();

  @Description("In memory, shared pages included, in bytes; -1 when unknown")
  long getMemoryBytes();

  @Description("Kills its process; a spare or a new one takes its rank")
  OperationResult replace(
      @Description("Why, for the log") String reason,
      @Description("NODE/NUMBER of the worker, to confirm") String confirm);

  @Description("Where its threads are, as Java or Python tells it; the process goes on")
  String stack();
}
