package dev.muster.master.jmx;

import java.util.List;
import java.util.Map;

/** {@code dev.muster:type=Group,job=<name>}. */
@Description("The workers that train together, and how many there are to be")
public interface GroupMXBean {
  @Description("Its number; only grows")
  long getGeneration();

  @Description("Members, a number of workers")
  int getWorldSize();

  @Description("Members aimed at, a number of workers")
  int getWantedWorldSize();

  @Description("Warm spares beside it, a number of workers")
  int getSpares();

  @Description("Names of the nodes that have members, in the order of their first ranks")
  List<String> getNodes();

  @Description("What a step of each rank goes on, in milliseconds by activity; those that say so")
  List<RankTimes> getRankTimes();

  @Description("Lets the group rest after its step: workers and their state stay")
  OperationResult pause(
      @Description("Why, for the log") String reason,
      @Description("The job's name, to confirm") String confirm);

  @Description("Ends a pause")
  OperationResult resume(@Description("Why, for the log") String reason);

  @Description("Changes the world size and the number of spares; the step in flight is made first")
  OperationResult resize(
      @Description("World size aimed at") int workers,
      @Description("Warm spares") int spares,
      @Description("Why, for the log") String reason,
      @Description("The job's name, to confirm") String confirm);

  /** Of one rank. */
  record RankTimes(int rank, String worker, Map<String, Double> milliseconds) {}
}
