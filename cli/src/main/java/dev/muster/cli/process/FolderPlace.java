package dev.muster.cli.process;

import dev.muster.cli.ExitCodes;
import dev.muster.cli.RecentChanges;
import dev.muster.cli.UserError;
import dev.muster.cli.console.Summary;
import dev.muster.cli.rendezvous.Announcement.Phase;
import dev.muster.cli.rendezvous.Outcome;
import dev.muster.cli.torchrun.RankOutput;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.ShellLine;
import dev.muster.protocol.run.AgentFile;
import dev.muster.protocol.run.FileCopies;
import dev.muster.protocol.run.MasterFile;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunState;
import dev.muster.worker.link.OwnAddress;
import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;

/**
 * The place of the node that has the run's folder, and always runs its only master. The run cannot
 * continue without this node, and {@code --resume} finds all that it needs in the folder.
 */
public final class FolderPlace implements RunPlace {
  private static final long START_SECONDS = 60;
  private static final long FULL_BYTES = 1L << 20;
  private static final long COPY_NS = TimeUnit.SECONDS.toNanos(2);

  /** Agents also exit a moment before the result is written. */
  private static final long DESERTED_NS = TimeUnit.SECONDS.toNanos(1);

  /** An agent of an earlier command that has stayed this long has found the new master. */
  private static final long ADOPTED_AFTER_NS = TimeUnit.SECONDS.toNanos(60);

  /** The command's action once the master accepts agents, before the run is shown. */
  public interface Opening {
    /** Gets the master's address. */
    void at(MasterFile master) throws IOException;
  }

  /**
   * The processes of the node.
   *
   * @param host where the master listens
   * @param port 0 for any
   * @param agents the number of agents on this node
   */
  public record Crew(ServiceCommands commands, String host, int port, int agents) {}

  private final RunFolder folder;
  private final JobSpec job;
  private final Crew crew;
  private final SupervisorConsole console;
  private final RunDisplay display;
  private final Opening opening;
  private final FileCopies copies;
  private final List<NodeId> unstarted;
  private final boolean agentsWait;
  private final long startedNs = System.nanoTime();
  private MasterFile listening; // null until the first master accepts agents
  private long copiedNs = startedNs - COPY_NS;
  private Long agentsGoneNs; // null: an agent remains
  private boolean deserted;
  private boolean folderLost;

  /**
   * Starts nothing yet. Output that earlier commands have shown is not shown again.
   *
   * @param choice which of the ranks' output is shown
   * @param attempts the folders in which that output is linked as torchrun has it
   */
  public FolderPlace(
      RunFolder folder,
      JobSpec job,
      Crew crew,
      SupervisorConsole console,
      RankOutput choice,
      AttemptFolders attempts,
      Opening opening)
      throws IOException {
    this.folder = folder;
    this.job = job;
    this.crew = crew;
    this.console = console;
    this.opening = opening;
    this.copies = FileCopies.of(folder);
    this.unstarted =
        new ArrayList<>(
            IntStream.range(0, crew.agents()).mapToObj(i -> new NodeId("n" + i)).toList());
    // Waiting agents need the master's certificates first, or would try a former master's port.
    this.agentsWait = !OwnAddress.isLoopback(crew.host()) || Files.exists(folder.master());
    this.display = new RunDisplay(folder, console.screen(), job.worker(), choice, attempts);
    display.skipOld();
  }

  @Override
  public RunFolder folder() {
    return folder;
  }

  @Override
  public String name() {
    return "this node";
  }

  @Override
  public void arrange(NodeProcesses processes) throws IOException {
    if (processes.master().isEmpty()) {
      processes.startMaster(
          () -> crew.commands().master(folder, host(), port()), folder.masterLog());
    }
    var master = processes.master().orElseThrow();
    if (listening == null) {
      awaitMaster(master);
    }
    if (!master.stopping() && (listening != null || !agentsWait)) {
      startAgents(processes);
    }
    if (listening != null && System.nanoTime() - copiedNs >= COPY_NS) {
      copiedNs = System.nanoTime();
      copies.refresh();
    }
  }

  /** A master's successors listen where it did, because agents look for them there. */
  private String host() {
    return listening == null ? crew.host() : listening.host();
  }

  private int port() {
    return listening == null ? crew.port() : listening.port();
  }

  private void awaitMaster(MasterService master) throws IOException {
    boolean alive = master.alive();
    listening = master.listening(folder).orElse(null);
    if (listening != null) {
      opening.at(listening);
      console.show(display);
    } else if (!alive) {
      throw UserError.failed(
          "master ended while starting: exitCode=%d; %s"
              .formatted(master.exitValue(), master.lastWords()));
    } else if (System.nanoTime() - startedNs > TimeUnit.SECONDS.toNanos(START_SECONDS)) {
      throw UserError.failed(
          "master did not start in %d s; %s".formatted(START_SECONDS, master.lastWords()));
    }
  }

  /** An agent of an earlier command looks for the new master, but may just have given up. */
  private void startAgents(NodeProcesses processes) throws IOException {
    int slots = job.workers() + job.spares();
    for (var node : List.copyOf(unstarted)) {
      if (RunFiles.read(folder.agent(node), AgentFile.class).filter(Pids::lives).isEmpty()) {
        unstarted.remove(node);
        processes.startAgent(
            node,
            () ->
                crew.commands().agent(folder, node, slots, host(), listening == null ? 0 : port()),
            folder.agentLog(node));
      } else if (System.nanoTime() - startedNs > ADOPTED_AFTER_NS) {
        unstarted.remove(node);
      }
    }
  }

  @Override
  public MasterFate fateOf(MasterService master, Phase phase) {
    if (listening == null) {
      return MasterFate.AWAIT;
    }
    folderLost = !restoreFolder();
    if (folderLost || isDiskFull()) {
      return MasterFate.GIVE_UP;
    }
    return MasterFate.RESTART;
  }

  /** A living master repairs the run folder itself. Returns false if it cannot be recreated. */
  private boolean restoreFolder() {
    if (copies.missing().isEmpty()) {
      return true;
    }
    try {
      RunFolder.complete(folder.root());
      copies.restore();
      console.say("the run folder " + folder.root() + " was deleted: Muster recreated it");
      return true;
    } catch (IOException impossible) {
      return false;
    }
  }

  private boolean isDiskFull() {
    return folder.root().toFile().getUsableSpace() < FULL_BYTES;
  }

  @Override
  public Optional<Ending> ending(NodeProcesses processes, Phase phase, int signal)
      throws IOException, InterruptedException {
    var result = processes.result().orElse(null);
    if (result == null || listening == null) {
      return Optional.empty();
    }
    processes.awaitExit(); // The workers' last output is then in their logs.
    boolean managed = job.worker().managed();
    if (!processes.agents().isEmpty()) { // Otherwise this host need not see the checkpoints.
      result = new FinalCheckpoint(folder, job.checkpoint(), managed).conclude(result);
    }
    int exitCode = signal == 0 ? result.exitCode() : ExitCodes.signal(signal);
    var root = folder.root().toString();
    var summary = RecentChanges.addTo(Summary.lines(result, exitCode, root, managed), result, root);
    return Optional.of(new Ending(exitCode, new Outcome(exitCode, name(), result), summary));
  }

  @Override
  public Optional<Standing> standing(NodeProcesses processes) throws IOException {
    var agents = processes.agents();
    if (!deserted && !agents.isEmpty() && agents.stream().allMatch(AgentService::hasLeft)) {
      agentsGoneNs = agentsGoneNs == null ? System.nanoTime() : agentsGoneNs;
      var state = new RunReader(folder).progress().state();
      boolean ends =
          state == RunState.DRAINING
              || state.terminal()
              || processes.master().orElseThrow().stopping();
      deserted = !ends && System.nanoTime() - agentsGoneNs >= DESERTED_NS;
      if (deserted) {
        console.say("all agents of this run have left; stopping");
      }
    }
    return Optional.of(new Standing(true, false, deserted, false, false));
  }

  @Override
  public boolean report(NodeProcesses processes, Phase phase) {
    return listening == null || !unstarted.isEmpty();
  }

  @Override
  public boolean adoptsAgents() {
    return listening != null;
  }

  /** The master's result already reports the snapshots that managed workers leave in memory. */
  @Override
  public OptionalLong cleanUp(Outcome outcome) throws IOException {
    if (!NodeProcesses.livingAgents(folder).isEmpty()) {
      return OptionalLong.empty();
    }
    boolean finished = outcome != null && outcome.succeeded();
    boolean moves = !finished && (outcome == null || !job.worker().managed());
    var kept = moves ? LeftoverSnapshots.keep(folder) : OptionalLong.empty();
    LeftoverSnapshots.freeSharedMemory(folder, finished);
    return kept;
  }

  @Override
  public List<String> farewell(Parting parting, NodeProcesses processes, OptionalLong kept) {
    var resume =
        "resume with: " + ShellLine.muster("run", "--resume", RunsDirectory.nameOf(folder));
    var lines = new ArrayList<String>();
    if (parting == Parting.KILLED) {
      lines.add("killed; files " + folder.root());
      kept.ifPresent(step -> lines.add("step %d is kept; %s".formatted(step, resume)));
    } else if (folderLost) { // The agents end when they have found no master.
      lines.add(
          "failed: the run folder %s is gone and cannot be recreated, so the run ends without a"
                  .formatted(folder.root())
              + " result; checkpoints outside that folder are kept; check that its file system"
              + " is mounted and writable");
    } else {
      lines.add(
          "the master is gone without a result: pid file %s, exit value %d, log %s"
              .formatted(
                  folder.master(),
                  processes.master().orElseThrow().exitValue(),
                  folder.masterLog()));
      if (isDiskFull()) {
        lines.add(
            "the disk is full: folder=" + folder.root() + "; free some space before you resume");
      }
      lines.add("the workers keep training until their lease expires; " + resume);
    }
    return lines;
  }
}
