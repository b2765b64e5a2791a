package dev.muster.cli.process;

import dev.muster.cli.rendezvous.Announcement.Phase;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.run.AgentFile;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/** The master and the agents of one node, which are restarted when they die. Not thread-safe. */
public final class NodeProcesses {
  private static final long EXIT_NS = TimeUnit.SECONDS.toNanos(20);

  private final RunFolder folder;
  private final int restarts;
  private final RestartLimit masterLimit;
  private final Consumer<String> say;
  private final Runnable onExit;
  private final List<AgentService> agents = new ArrayList<>();
  private MasterService master; // null: this node runs none
  private boolean masterGivenUp;
  private Result result; // null until this node's master has written it

  /**
   * Starts nothing yet.
   *
   * @param restarts restarts allowed for the master, and for each agent, within {@link
   *     RestartLimit#WINDOW_NS}
   * @param onExit runs on any thread when one of the processes has ended
   */
  NodeProcesses(RunFolder folder, int restarts, Consumer<String> say, Runnable onExit) {
    this.folder = folder;
    this.restarts = restarts;
    this.masterLimit = new RestartLimit(restarts);
    this.say = say;
    this.onExit = onExit;
  }

  /**
   * Starts the node's master.
   *
   * @param log gets its output; null if the master shows the run on this command's console
   */
  void startMaster(Service.Command command, Path log) throws IOException {
    master = new MasterService(command, log, masterLimit, onExit);
  }

  /** Kills the master, which is as safe as its crash and frees the port at once. */
  void dropMaster() throws InterruptedException {
    master.awaitOrKill(0);
    master = null;
    masterGivenUp = false;
  }

  /**
   * Starts an agent of the node.
   *
   * @param log gets its output; null if the agent shows the ranks' output on this command's console
   */
  void startAgent(NodeId node, Service.Command command, Path log) throws IOException {
    agents.add(new AgentService(folder, node, command, log, new RestartLimit(restarts), onExit));
  }

  /** Reads the run's result, and otherwise lets the place decide the fate of a dead master. */
  void superviseMaster(RunPlace place, Phase phase) throws IOException {
    if (master == null || result != null || masterGivenUp) {
      return;
    }
    boolean alive = master.alive(); // A master that is gone has written its result before.
    result = new RunReader(folder).result().orElse(null);
    if (!alive && result == null) {
      masterGivenUp =
          switch (place.fateOf(master, phase)) {
            case RESTART -> !master.restart(say);
            case AWAIT -> false;
            case GIVE_UP -> true;
          };
    }
  }

  /** Restarts the agents that have died, if the node stays in a run without a result. */
  void superviseAgents(boolean staying) {
    agents.forEach(agent -> agent.supervise(staying && result == null, say));
  }

  Optional<MasterService> master() {
    return Optional.ofNullable(master);
  }

  boolean masterGivenUp() {
    return masterGivenUp;
  }

  List<AgentService> agents() {
    return agents;
  }

  /** Returns the run's result, once this node's master has written it. */
  Optional<Result> result() {
    return Optional.ofNullable(result);
  }

  /**
   * Waits until the processes of a run that has its result have exited by themselves. An agent that
   * has just been restarted may have missed the master, so it is asked to leave.
   */
  void awaitExit() throws InterruptedException {
    long deadlineNs = System.nanoTime() + EXIT_NS;
    master.awaitOrKill(EXIT_NS);
    for (var agent : agents) {
      agent.end(Math.max(1, deadlineNs - System.nanoTime()), agent.isFreshSuccessor(), say);
    }
  }

  /** Ends the agents, at once unless the run has ended and they exit by themselves. */
  void endAgents(boolean runEnded) throws InterruptedException {
    for (var agent : agents) {
      agent.end(runEnded ? EXIT_NS : 0, true, say);
    }
  }

  /** Kills all agents of the run folder, also those that another command started. */
  void killAgentsOfFolder() throws IOException, InterruptedException {
    var doomed = new ArrayList<ProcessHandle>();
    for (var agent : livingAgents(folder)) {
      Pids.find(agent)
          .ifPresent(process -> {
            doomed.add(process);
            process.descendants().forEach(doomed::add); // before their parent is gone
            process.destroyForcibly();
          });
    }
    AgentService.endOrphans(doomed);
  }

  /** Returns the agents of a run that live on this host. */
  public static List<AgentFile> livingAgents(RunFolder folder) throws IOException {
    var files = new ArrayList<AgentFile>();
    try (var paths = Files.newDirectoryStream(folder.agents(), "*.json")) {
      for (var path : paths) {
        RunFiles.read(path, AgentFile.class).filter(Pids::lives).ifPresent(files::add);
      }
    } catch (NoSuchFileException deleted) {
      return List.of();
    }
    return files;
  }
}
