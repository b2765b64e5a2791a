package dev.muster.cli.process;

import dev.muster.cli.rendezvous.Announcement.Phase;
import dev.muster.cli.rendezvous.Outcome;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * A node's place in its run: which processes its {@link NodeSupervisor} has to keep, and how the
 * node learns of the run's end. The supervisor's thread makes all calls.
 */
public interface RunPlace {
  /**
   * The node's status in its run.
   *
   * @param led whether a master has led the run, so that a signal has a run to stop
   * @param over whether the node knows that the run has ended
   * @param deserted whether the node has no agent left, and therefore leaves
   * @param othersStay whether the run continues without this node
   * @param stopping whether the master of another node has been told to stop the run
   */
  record Standing(
      boolean led, boolean over, boolean deserted, boolean othersStay, boolean stopping) {}

  /**
   * How the node's command ends.
   *
   * @param outcome null if the node leaves a run whose result it does not have
   */
  record Ending(int exitCode, Outcome outcome, List<String> lines) {}

  /** Why a node leaves before the run has ended. */
  enum Parting {
    BEFORE_START,
    LEFT,
    MASTER_LOST,
    KILLED
  }

  /** The supervisor's response when the node's master has exited without a result. */
  enum MasterFate {
    RESTART,
    /** The place will replace the master, or end the command. */
    AWAIT,
    GIVE_UP
  }

  /** Returns the node's run folder. */
  RunFolder folder();

  /** Returns this node's name for messages. */
  String name();

  /** Begins to look for the run. The action may run on any thread, whenever there is news. */
  default void enter(Runnable wake) {}

  /** Starts the processes that are due, and ends the processes that are not needed any more. */
  void arrange(NodeProcesses processes) throws IOException, InterruptedException;

  /**
   * Decides about a master that has exited without a result.
   *
   * @throws UserError if the master has refused the run, or cannot start here
   */
  default MasterFate fateOf(MasterService master, Phase phase) throws IOException {
    return MasterFate.RESTART;
  }

  /** Throws this failure of the run folder, unless the node can train on. */
  default void tolerate(IOException failure) throws IOException {
    throw failure;
  }

  /**
   * Returns how the command ends, once the run has ended.
   *
   * @param signal the first signal that the command has got; 0 for none
   * @throws UserError if the run refuses this node
   */
  Optional<Ending> ending(NodeProcesses processes, Phase phase, int signal)
      throws IOException, InterruptedException;

  /** Returns the node's status; empty until it has joined the run. */
  Optional<Standing> standing(NodeProcesses processes) throws IOException;

  /** Reports this node's status to the others, and returns whether a change is expected soon. */
  default boolean report(NodeProcesses processes, Phase phase) {
    return false;
  }

  /** Returns whether agents outlive a command that has lost its master, for the next to adopt. */
  default boolean adoptsAgents() {
    return false;
  }

  /** Tells other nodes that this one is gone. */
  default void leave() throws IOException, InterruptedException {}

  /**
   * Tidies up after the node's processes have ended.
   *
   * @param outcome null if the node has left without one
   * @return the newest step of which this host keeps all snapshots
   */
  default OptionalLong cleanUp(Outcome outcome) throws IOException {
    return OptionalLong.empty();
  }

  /** Returns the last lines of a node that leaves before the run has ended. */
  List<String> farewell(Parting parting, NodeProcesses processes, OptionalLong kept);
}
