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
import java.nio.file.DirectoryNotEmptyException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Predicate;

/** The master and the agents of one run as seen by the command that started them. */
public final class RunProcesses {
  private static final long POLL_NS = TimeUnit.MILLISECONDS.toNanos(10);
  private static final long ORPHANS_NS = TimeUnit.SECONDS.toNanos(5);

  /** An agent that has stayed for so long has found the new master. */
  private static final long FORMER_NS = TimeUnit.SECONDS.toNanos(60);

  private static final String SNAPSHOT = ".snap";

  /** An agent of before, and how to start another. */
  private record Former(NodeId node, int slots, MasterFile to, long sinceNs) {}

  /** An agent started here, and how to start another. */
  private static final class Agent {
    private final NodeId node;
    private final int slots;
    private MasterFile to;
    private final RestartLimit limit;
    private Service service;
    private boolean givenUp;

    Agent(NodeId node, int slots, MasterFile to, RestartLimit limit) {
      this.node = node;
      this.slots = slots;
      this.to = to;
      this.limit = limit;
    }
  }

  private final RunFolder folder;
  private final ServiceCommands commands;
  private final int restarts;
  private final RestartLimit masterLimit;
  private final List<Agent> agents = new ArrayList<>();
  private final List<Former> formers = new ArrayList<>();
  private final List<ProcessHandle> orphans = new ArrayList<>();
  private Service master;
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
    this.masterLimit = new RestartLimit(restarts);
  }

  /**
   * Starts the master and waits until it accepts agents.
   *
   * @throws UserError it ended or did not come up in time; nothing of it is left running
   */
  public MasterFile startMaster(String host, int port, long timeoutNs)
      throws IOException, InterruptedException {
    master = watched(commands.master(folder, host, port), folder.masterLog(), true);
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
    master = watched(commands.master(folder, host, port), folder.masterLog(), true);
    startAgents(nodes, slots, new MasterFile(master.pid(), host, 0, 0, 0));
    try {
      awaitMaster(timeoutNs);
      agents.forEach(agent -> agent.to = listening);
      return listening;
    } catch (UserError notStarted) {
      agents.forEach(agent -> agent.service.kill());
      awaitEnd(ORPHANS_NS);
      throw notStarted;
    }
  }

  /** Sets what runs, on any thread, whenever the master or an agent has ended. */
  void onExit(Runnable action) {
    onExit = action;
  }

  private Service watched(List<String> command, Path log, boolean commandable) throws IOException {
    return Service.start(command, log, commandable).onExit(() -> onExit.run());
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

  /** Whether another master may be started for one that died; counts it. */
  public boolean mayRestartMaster() {
    return masterLimit.takes(System.nanoTime());
  }

  /** Why there is no other, for people; empty where none was to be started. */
  public Optional<String> masterGivenUp() {
    return restarts == 0
        ? Optional.empty()
        : Optional.of(
            "the master has died %d times within %d minutes: not restarting it"
                .formatted(restarts + 1, TimeUnit.NANOSECONDS.toMinutes(RestartLimit.WINDOW_NS)));
  }

  /**
   * Starts another master where the last one was: agents look for it there. Does not wait for it,
   * as somebody may want the end meanwhile; one that does not come up has died as well.
   */
  public void restartMaster() throws IOException {
    var command = commands.master(folder, listening.host(), listening.port());
    master = watched(command, folder.masterLog(), true);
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
    var agent = new Agent(node, slots, to, new RestartLimit(restarts));
    start(agent);
    agents.add(agent);
  }

  private void start(Agent agent) throws IOException {
    agent.service =
        watched(
            commands.agent(folder, agent.node, agent.slots, agent.to.host(), agent.to.port()),
            folder.agentLog(agent.node),
            false);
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
      if (!agent.givenUp && died(agent)) {
        String died = "agent %s %s: ".formatted(agent.node, agent.service.death());
        agent.givenUp = !agent.limit.takes(System.nanoTime());
        if (agent.givenUp) {
          said.add(died + "not restarting it; see " + folder.agentLog(agent.node));
        } else {
          said.add(died + "restarting it");
          RunFolder.complete(folder.root()); // its log needs a folder, which may have been deleted
          start(agent);
        }
      }
    }
    return said;
  }

  /** Whether {@link #restartAgents} may have something to do; it reads no file in a calm run. */
  boolean lacksAgent() {
    return !formers.isEmpty() || agents.stream().anyMatch(agent -> !agent.givenUp && died(agent));
  }

  /** An agent that exits with the outcome of a failed run has not died. */
  private boolean died(Agent agent) {
    return !agent.service.alive()
        && agent.service.exitValue() != 0
        && !Files.exists(folder.outcome(agent.node));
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
        && agents.stream()
            .map(agent -> agent.service)
            .allMatch(agent -> !agent.alive() && agent.exitValue() == 0);
  }

  /** Whether this host has an agent of the run, and so sees its checkpoints. */
  boolean anyAgentHere() {
    return !agents.isEmpty();
  }

  /** Returns how the master died, in words. */
  String masterDeath() {
    return master.death();
  }

  /** Of a master that is gone. */
  public int masterExitValue() {
    return master.exitValue();
  }

  /**
   * Asks for a graceful stop; the result comes in {@code result.json}.
   *
   * @param signal by which the ranks of a plain command are asked to end; 0: as always
   */
  public void stop(int signal) {
    master.tell(signal == 0 ? "stop" : "stop " + signal);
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
    agents.forEach(agent -> agent.service.kill());
  }

  /**
   * The warden of an agent that was killed kills its workers' groups; what is left after a moment
   * is killed here.
   */
  private void awaitOrphans() throws InterruptedException {
    var ends =
        CompletableFuture.allOf(
            orphans.stream().map(ProcessHandle::onExit).toArray(CompletableFuture[]::new));
    try {
      ends.get(ORPHANS_NS, TimeUnit.NANOSECONDS);
    } catch (TimeoutException left) {
      orphans.forEach(ProcessHandle::destroyForcibly);
    } catch (ExecutionException impossible) {
      throw new IllegalStateException(impossible);
    }
  }

  /**
   * Waits until all that was started here is gone, then removes what they should have removed. What
   * hosts keep in memory of a run that may go on stays: storage need not have it.
   *
   * @return of a run that was killed, the newest step that memory had; empty: none
   */
  public OptionalLong awaitEnd(long timeoutNs) throws IOException, InterruptedException {
    long deadline = System.nanoTime() + timeoutNs;
    var all = new ArrayList<>(agents.stream().map(agent -> agent.service).toList());
    all.addFirst(master);
    for (var service : all) {
      if (!service.await(Math.max(1, deadline - System.nanoTime()))) {
        service.kill();
        service.await(TimeUnit.SECONDS.toNanos(5));
      }
    }
    awaitOrphans();
    if (!livingAgents(folder).isEmpty()) {
      return OptionalLong.empty();
    }
    var kept = killed ? LeftoverSnapshots.keep(folder) : OptionalLong.empty();
    boolean over =
        RunFiles.read(folder.result(), Result.class)
            .filter(result -> result.state() == RunState.SUCCEEDED)
            .isPresent();
    freeSharedMemory(folder, over);
    return kept;
  }

  /** Removes the run's files in shared memory; its snapshots only if asked to. */
  static void freeSharedMemory(RunFolder folder, boolean snapshots) throws IOException {
    for (var shared : folder.sharedOfAllHosts()) {
      delete(shared, path -> snapshots || !path.toString().endsWith(SNAPSHOT));
    }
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

  private static void delete(Path folder, Predicate<Path> goes) throws IOException {
    if (!Files.isDirectory(folder)) {
      return;
    }
    try (var paths = Files.walk(folder)) {
      for (var path : paths.filter(goes).sorted(Comparator.reverseOrder()).toList()) {
        try {
          Files.deleteIfExists(path);
        } catch (DirectoryNotEmptyException kept) {
          // of what stays
        }
      }
    }
  }
}
