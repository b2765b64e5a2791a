package dev.muster.cli.process;

import dev.muster.cli.rendezvous.Announcement.Phase;
import dev.muster.cli.rendezvous.Membership;
import dev.muster.cli.rendezvous.NodeAddress;
import dev.muster.cli.rendezvous.NodeStatus;
import dev.muster.cli.rendezvous.Outcome;
import dev.muster.cli.rendezvous.Rendezvous;
import dev.muster.protocol.job.NodeLine;
import dev.muster.protocol.run.FolderWatch;
import dev.muster.protocol.run.MasterAddresses;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunState;
import java.io.IOException;
import java.nio.file.Files;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.function.Consumer;

/**
 * Keeps a node's agent, master and master addresses in line with its place in a named run. One
 * thread.
 */
final class NodeProcesses {
  private final NodeFolder files;
  private final RunFolder folder;
  private final NodeAddress own;
  private final String checkpoints;
  private final Consumer<String> say;
  private final Runnable onExit;
  private final RestartLimit masterLimit;
  private final FolderWatch watch;
  private final AgentService agent;
  private MasterSeat seat; // null: this node holds no seat
  private MasterAddresses written;
  private boolean troubleShown;

  private boolean hasLeader; // this and what follows: as the master has last written it
  private Progress progress = Progress.NONE;
  private String console = "";
  private Result result;

  /**
   * Starts the processes in a prepared folder.
   *
   * @param restarts restarts allowed for the master, and for the agent, within {@link
   *     RestartLimit#WINDOW_NS}
   * @param onExit runs on any thread when one of them has ended
   */
  NodeProcesses(
      NodeFolder files,
      Rendezvous rendezvous,
      Membership first,
      int restarts,
      Consumer<String> say,
      Runnable onExit)
      throws IOException, InterruptedException {
    this.files = files;
    this.folder = files.folder();
    this.own = rendezvous.own();
    this.checkpoints = rendezvous.store().place();
    this.say = say;
    this.onExit = onExit;
    this.masterLimit = new RestartLimit(restarts);
    this.watch = new FolderWatch(files.nodes());
    follow(first);
    this.agent =
        new AgentService(
            folder, files.node(), this::prepareAgent, new RestartLimit(restarts), onExit);
  }

  /** The agent finds the masters through the folder's master addresses. */
  private List<String> prepareAgent() throws IOException {
    RunFiles.write(files.line(), NodeLine.of(files.job(), Set.of()));
    var job = files.job();
    int ranks = job.ranksPerAgent() > 0 ? job.ranksPerAgent() : job.job().workers();
    var command =
        JavaCommand.agent(
            own.host(),
            checkpoints,
            "agent",
            "--follow",
            "--run-dir",
            folder.root().toString(),
            "--secret",
            folder.secret().toString(),
            "--node",
            files.node().name(),
            "--slots",
            "" + (ranks + job.job().spares()),
            "--line",
            files.line().toString(),
            "--address",
            own.host(),
            "--quiet");
    command.add(1, SupervisorWatch.flag());
    command.add(1, FolderWatch.flag(files.nodes()));
    return command;
  }

  /**
   * Starts, replaces and restarts what is due. Processes that run do not need the run folder, so it
   * may fail for a while.
   *
   * @param staying false if the agent is not to be restarted
   * @throws IOException if this node holds a seat and cannot start its master
   */
  void supervise(Membership place, boolean staying) throws IOException, InterruptedException {
    try {
      if (result == null) {
        follow(place);
        readMaster();
      }
    } catch (IOException e) {
      if (seat == null && !place.seat().isEmpty()) {
        throw e;
      }
      watch.again(folder.root());
      if (!troubleShown) {
        troubleShown = true;
        say.accept("cannot use this node's run folder, but training continues: cause=" + e);
      }
    }
    agent.supervise(staying && result == null, say);
  }

  /** A former master is killed, which is as safe as its crash and frees the port at once. */
  private void follow(Membership place) throws IOException, InterruptedException {
    long round = place.addresses().round();
    if (seat != null && !seat.serves(round, place.seat())) {
      seat.master().awaitOrKill(0);
      seat = null;
      hasLeader = false;
      progress = Progress.NONE;
      console = "";
    }
    if (place.seat().isEmpty()
        && place.addresses().equals(written)
        && !watch.changed(folder.root())) {
      return;
    }
    if (seat == null && Files.notExists(folder.secret())) {
      files.write(place.record()); // The folder was deleted, and no master here repairs it.
    }
    boolean due = !place.addresses().equals(written) || Files.notExists(folder.masterAddresses());
    if (due && Files.isDirectory(folder.root())) {
      place.addresses().write(folder);
      written = place.addresses();
    }
    if (seat == null && !place.seat().isEmpty()) {
      files.takeSeat(place.record());
      seat = new MasterSeat(folder, own, round, place.seat(), masterLimit, onExit);
    }
  }

  private void readMaster() throws IOException {
    if (seat != null) {
      result = seat.supervise(say).orElse(null);
      hasLeader = seat.hasLeader();
      progress = new RunReader(folder).progress();
      if (Files.exists(folder.remoteConsole())) {
        console = Files.readString(folder.remoteConsole()).strip();
      }
    }
  }

  AgentService agent() {
    return agent;
  }

  Optional<MasterService> master() {
    return Optional.ofNullable(seat).map(MasterSeat::master);
  }

  boolean masterGivenUp() {
    return seat != null && seat.givenUp();
  }

  /** Returns whether this node's master knows a leader. */
  boolean hasLeader() {
    return hasLeader;
  }

  /** Returns the run's result, once this node's master has written it. */
  Optional<Result> result() {
    return Optional.ofNullable(result);
  }

  /** Returns what the other nodes are to know about this one. */
  NodeStatus status(Phase phase, Outcome outcome) {
    boolean over = result != null || agent.outcome().isPresent();
    return new NodeStatus(
        phase,
        seat == null ? 0 : seat.round(),
        hasLeader,
        seat != null && seat.state() == MasterSeat.State.JOURNAL_LOST,
        outcome,
        over || hasLeader && progress.state() == RunState.DRAINING,
        console,
        progress.step(),
        folder.root().toString());
  }

  /**
   * Frees the shared memory of processes that have ended.
   *
   * @param finished false keeps the snapshots, from which the run may resume
   * @return the newest step of which this host keeps all snapshots
   */
  OptionalLong cleanUp(boolean finished) throws IOException {
    var kept = finished ? OptionalLong.empty() : LeftoverSnapshots.keep(folder);
    LeftoverSnapshots.freeSharedMemory(folder, finished);
    return kept;
  }
}
