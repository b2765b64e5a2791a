package dev.muster.master.jmx;

import java.util.List;

/** {@code dev.muster:type=Master}. */
@Description("The master of a run: decides who works with whom")
public interface MasterMXBean {
  @Description("Run id; names the run folder")
  String getRun();

  @Description("ACTIVE or STANDBY")
  String getRole();

  @Description("Grows with every start of the master")
  long getIncarnation();

  @Description("host:port of the active master's agent link")
  String getActiveMaster();

  @Description("Since when it leads, in milliseconds since 1970; 0 for a standby")
  long getActiveSinceEpochMillis();

  @Description("When its process was started, in milliseconds since 1970")
  long getStartedEpochMillis();

  @Description("Version of Muster")
  String getVersion();

  @Description("Number of the newest durable journal entry")
  long getJournalSequence();

  @Description("Agents of this run")
  List<MasterSnapshot.NodeRow> getNodes();

  @Description("Makes a new token for hosts that join; the former is not taken any more")
  OperationResult rotateToken(
      @Description("Why, for the log") String reason,
      @Description("The run's name, to confirm") String confirm);

  @Description("Lets nobody new join until there is another token")
  OperationResult withdrawToken(
      @Description("Why, for the log") String reason,
      @Description("The run's name, to confirm") String confirm);
}
