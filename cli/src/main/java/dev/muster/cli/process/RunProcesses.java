package dev.muster.cli.process;

import dev.muster.cli.UserError;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.run.AgentFile;
import dev.muster.protocol.run.MasterFile;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunState;
import dev.muster.worker.link.OwnAddress;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/** The only master of a run without a name, and the agents that its command has started. */
public final class RunProcesses {
  private static final long POLL_NS = TimeUnit.MILLISECONDS.toNanos(10);
  private static final long KILLED_NS = TimeUnit.SECONDS.toNanos(5);

  /** An agent that has stayed for so long has found the new master. */
  private static final long FORMER_NS = TimeUnit.SECONDS.toNanos(60);

  /** An agent of before, and how to start another. */
  private record Former(NodeId node, int slots, MasterFile to, long sinceNs) {}

  private final RunFolder folder;
  private final ServiceCommands commands;
  private final int restarts;
  private final List<AgentService> agents = new ArrayList<>();
  private final List<Former> formers = new ArrayList<>();
  private final List<ProcessHandle> orphans = new ArrayList<>();
  private MasterService master;
  private MasterFile listening; // of the newest master that did
  private boolean killed; // somebody wants nothing more of it
  private volatile Runnable onExit = () -> {};

  /**
   * Nothing is started yet.
   *
   * @param restarts of the master, and of each agent, within {@link RestartLimit#WINDOW_NS}
   */
  public RunProcesses(RunFolder folder, ServiceCommands commands, int restarts) {
    this.folder = folder;
    this.commands = commands;
    this.restarts = restarts;
  }

  /**
   * Starts the master and waits until it accepts agents.
   *
   * @throws UserError it ended or did not come up in time; nothing of it is left running
   */
  public MasterFile startMaster(String host, int port, long timeoutNs)
      throws IOException, InterruptedException {
    launchMaster(host, port);
    return awaitMaster(timeoutNs);
  }

  /**
   * Starts the master and these agents, and waits until the master accepts agents. Those of a new
   * run on loopback start at the same time as the master, and find its port in {@code master.json}.
   * Others need its certificates first, or would try the port of a former master.
   *
   * @throws UserError the master ended or did not come up in time; nothing is left running
   */
  public MasterFile startAll(String host, int port, List<NodeId> nodes, int slots, long timeoutNs)
      throws IOException, InterruptedException {
    if (!OwnAddress.isLoopback(host) || Files.exists(folder.master())) {
      startAgents(nodes, slots, startMaster(host, port, timeoutNs));
      return listening;
    }
    launchMaster(host, port);
    startAgents(nodes, slots, new MasterFile(master.pid(), host, 0, 0, 0));
    try {
      return awaitMaster(timeoutNs);
    } catch (UserError notStarted) {
      agents.forEach(Service::kill);
      awaitEnd(KILLED_NS);
      throw notStarted;
    }
  }

  /** Sets what runs, on any thread, whenever the master or an agent has ended. */
  void onExit(Runnable action) {
    onExit = action;
  }

  /** Its successors listen where it did, because agents look for them there. */
  private void launchMaster(String host, int port) throws IOException {
    Service.Command command =
        () ->
            listening == null
                ? commands.master(folder, host, port)
                : commands.master(folder, listening.host(), listening.port());
    master = new MasterService(folder, command, new RestartLimit(restarts), () -> onExit.run());
  }

  private void startAgents(List<NodeId> nodes, int slots, MasterFile to) throws IOException {
    for (var node : nodes) {
      startAgent(node, slots, to);
    }
  }

  private MasterFile awaitMaster(long timeoutNs) throws IOException, InterruptedException {
    long deadline = System.nanoTime() + timeoutNs;
    while (System.nanoTime() - deadline < 0) {
      var file = RunFiles.read(folder.master(), MasterFile.class);
      if (file.isPresent() && file.get().pid() == master.pid()) {
        listening = file.get();
        return listening;
      }
      if (master.await(POLL_NS)) {
        throw notStarted("master ended while starting: exitCode=" + master.exitValue());
      }
    }
    master.kill();
    throw notStarted("master did not start in " + TimeUnit.NANOSECONDS.toSeconds(timeoutNs) + " s");
  }

  /** Replaces a master that has died; false if there is to be no other. */
  boolean restartMaster(Consumer<String> say) throws IOException {
    boolean restarted = master.restart(say);
    if (!restarted && restarts != 0) {
      say.accept(
          "the master has died %d times within %d minutes: not restarting it"
              .formatted(restarts + 1, TimeUnit.NANOSECONDS.toMinutes(RestartLimit.WINDOW_NS)));
    }
    return restarted;
  }

  private UserError notStarted(String what) {
    var tail = master.logTail(20);
    return UserError.failed(
        what
            + "; see "
            + folder.masterLog()
            + (tail.isEmpty() ? "" : ", which ends with\n" + tail.indent(2).stripTrailing()));
  }

  /**
   * Starts the agent of {@code node} unless a former one still lives, which looks for the new
   * master.
   */
  public void startAgent(NodeId node, int slots, MasterFile to) throws IOException {
    if (formerAgentLives(node)) {
      formers.add(new Former(node, slots, to, System.nanoTime()));
      return;
    }
    Service.Command command =
        () -> {
          var at = listening == null ? to : listening;
          return commands.agent(folder, node, slots, at.host(), at.port());
        };
    agents.add(
        new AgentService(folder, node, command, new RestartLimit(restarts), () -> onExit.run()));
  }

  /**
   * Starts agents for those that died, and for former ones that had given up the run just before
   * its new master came. One that left in order is not missed.
   *
   * @return what happened, for people
   */
  public List<String> restartAgents() throws IOException {
    replaceFormers();
    var said = new ArrayList<String>();
    for (var agent : agents) {
      if (agent.needsRestart()) {
        agent.restart(said::add);
      }
    }
    return said;
  }

  /** Whether {@link #restartAgents} may have something to do; it reads no file in a calm run. */
  boolean lacksAgent() {
    return !formers.isEmpty() || agents.stream().anyMatch(AgentService::needsRestart);
  }

  private void replaceFormers() throws IOException {
    for (var former : List.copyOf(formers)) {
      boolean gone = !formerAgentLives(former.node);
      if (gone || System.nanoTime() - former.sinceNs > FORMER_NS) {
        formers.remove(former);
      }
      if (gone) {
        startAgent(former.node, former.slots, former.to);
      }
    }
  }

  private boolean formerAgentLives(NodeId node) throws IOException {
    return RunFiles.read(folder.agent(node), AgentFile.class).map(Pids::lives).orElse(false);
  }

  public boolean masterAlive() {
    return master != null && master.alive();
  }

  /** Whether all agents have left in order, as after a signal to them: nobody starts others. */
  public boolean deserted() {
    return !agents.isEmpty()
        && agents.stream().allMatch(agent -> !agent.alive() && agent.exitValue() == 0);
  }

  /** Whether this host has an agent of the run, and so sees its checkpoints. */
  boolean anyAgentHere() {
    return !agents.isEmpty();
  }

  MasterService master() {
    return master;
  }

  /** SIGKILL to the master, every agent of this run on this host and all that they started. */
  public void kill() throws IOException {
    killed = true;
    if (master != null) {
      master.kill();
    }
    for (var agent : agentFiles(folder)) {
      Pids.find(agent)
          .ifPresent(process -> {
            orphans.addAll(
                process
                    .descendants()
                    .toList()); // before their parent is gone: its warden and its workers
            process.destroyForcibly();
          });
    }
    agents.forEach(Service::kill);
  }

  /**
   * Waits until all that was started here is gone, then removes what they should have removed. What
   * hosts keep in memory of a run that may go on stays: storage need not have it.
   *
   * @return of a run that was killed, the newest step that memory had; empty: none
   */
  public OptionalLong awaitEnd(long timeoutNs) throws IOException, InterruptedException {
    long deadline = System.nanoTime() + timeoutNs;
    var all = new ArrayList<Service>(agents);
    all.addFirst(master);
    for (var service : all) {
      service.awaitOrKill(Math.max(1, deadline - System.nanoTime()));
    }
    AgentService.endOrphans(orphans);
    if (!livingAgents(folder).isEmpty()) {
      return OptionalLong.empty();
    }
    var kept = killed ? LeftoverSnapshots.keep(folder) : OptionalLong.empty();
    boolean over =
        RunFiles.read(folder.result(), Result.class)
            .filter(result -> result.state() == RunState.SUCCEEDED)
            .isPresent();
    LeftoverSnapshots.freeSharedMemory(folder, over);
    return kept;
  }

  /** After {@link #awaitEnd}: returns the newest step that the agents have left in snapshots. */
  OptionalLong keepSnapshots() throws IOException {
    if (!livingAgents(folder).isEmpty()) {
      return OptionalLong.empty();
    }
    var kept = LeftoverSnapshots.keep(folder);
    LeftoverSnapshots.freeSharedMemory(folder, false);
    return kept;
  }

  /** Agents of a run on this host. */
  public static List<AgentFile> livingAgents(RunFolder folder) throws IOException {
    return agentFiles(folder).stream().filter(Pids::lives).toList();
  }

  private static List<AgentFile> agentFiles(RunFolder folder) throws IOException {
    var files = new ArrayList<AgentFile>();
    try (var paths = Files.newDirectoryStream(folder.agents(), "*.json")) {
      for (var path : paths) {
        RunFiles.read(path, AgentFile.class).ifPresent(files::add);
      }
    } catch (NoSuchFileException deleted) {
      return List.of();
    }
    return files;
  }
}
