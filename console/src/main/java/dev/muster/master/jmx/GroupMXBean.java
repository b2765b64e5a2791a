package dev.muster.master.jmx;

import java.util.List;
import java.util.Map;

/** {@code dev.muster:type=Group,job=<name>}. */
@Description("The group of workers that train together, and its target size")
public interface GroupMXBean {
  @Description("Generation of the group; only increases")
  long getGeneration();

  @Description("Current world size")
  int getWorldSize();

  @Description("Target world size")
  int getWantedWorldSize();

  @Description("Number of warm spares")
  int getSpares();

  @Description("Names of the nodes that have members, in the order of their first ranks")
  List<String> getNodes();

  @Description("Step time by activity, in milliseconds, for the ranks that report it")
  List<RankTimes> getRankTimes();

  @Description("Pauses training after the current step; workers keep their state")
  OperationResult pause(
      @Description("Reason, for the log") String reason,
      @Description("The job's name, to confirm") String confirm);

  @Description("Resumes training after a pause")
  OperationResult resume(@Description("Reason, for the log") String reason);

  @Description("Changes the world size and the number of spares; the current step finishes first")
  OperationResult resize(
      @Description("Target world size") int workers,
      @Description("Warm spares") int spares,
      @Description("Reason, for the log") String reason,
      @Description("The job's name, to confirm") String confirm);

  /** Returns once the master has accepted or refused the reload; events tell how it ends. */
  @Description("Continues after the current step in new processes, with edited code or arguments")
  OperationResult reload(
      @Description("The program's new arguments as a JSON array; empty keeps them")
          String arguments,
      @Description("The trainer's new settings as a JSON object; may be empty") String settings,
      @Description("Reason, for the log") String reason,
      @Description("The job's name, to confirm") String confirm);

  /** The breakdown of one rank's step time. */
  record RankTimes(int rank, String worker, Map<String, Double> milliseconds) {}
}
