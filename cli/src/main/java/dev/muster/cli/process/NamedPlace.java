package dev.muster.cli.process;

import dev.muster.cli.ExitCodes;
import dev.muster.cli.UserError;
import dev.muster.cli.container.ContainerProcess;
import dev.muster.cli.rendezvous.Announcement.Phase;
import dev.muster.cli.rendezvous.Decision;
import dev.muster.cli.rendezvous.Membership;
import dev.muster.cli.rendezvous.NodeStatus;
import dev.muster.cli.rendezvous.Outcome;
import dev.muster.cli.rendezvous.Rendezvous;
import dev.muster.protocol.job.NodeLine;
import dev.muster.protocol.run.FolderWatch;
import dev.muster.protocol.run.MasterAddresses;
import dev.muster.protocol.run.NodeOutcome;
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
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Stream;

/**
 * The place of a node that meets the other nodes at the run's checkpoint location. It has one
 * agent, and its master comes and goes with a seat, as the {@link Rendezvous} decides.
 */
public final class NamedPlace implements RunPlace {
  /** How long a node that knows of the run's end waits for storage to record it. */
  private static final long RECORDING_NS = TimeUnit.SECONDS.toNanos(30);

  private final NodeFolder files;
  private final RunFolder folder;
  private final Rendezvous rendezvous;
  private final NodeConsole console;
  private final Consumer<RunFolder> joined;
  private FolderWatch watch;
  private Membership membership; // null before the node has its place in the run
  private boolean agentStarted;
  private MasterSeat seat; // null: this node holds no seat
  private MasterAddresses writtenAddresses;
  private boolean troubleShown;
  private Outcome outcome; // the outcome that this node's master has reached
  private Long endedNs; // when this node learned that the run has ended; null before

  /**
   * Starts nothing yet.
   *
   * @param joined gets the node's run folder once the node has its place in the run
   */
  public NamedPlace(
      NodeFolder files, Rendezvous rendezvous, NodeConsole console, Consumer<RunFolder> joined) {
    this.files = files;
    this.folder = files.folder();
    this.rendezvous = rendezvous;
    this.console = console;
    this.joined = joined;
  }

  @Override
  public RunFolder folder() {
    return folder;
  }

  @Override
  public String name() {
    return "node " + files.node();
  }

  @Override
  public void enter(Runnable wake) {
    ContainerProcess.oomWarning().ifPresent(console::say);
    rendezvous.onChange(wake);
    rendezvous.start(console::say);
  }

  @Override
  public void arrange(NodeProcesses processes) throws IOException, InterruptedException {
    if (rendezvous.end().isPresent() || rendezvous.membership().isEmpty()) {
      return;
    }
    membership = rendezvous.membership().orElse(membership);
    if (!agentStarted) {
      files.prepare(membership.record());
      files.noteBeginning(membership.record(), rendezvous.store());
      console.open(membership, rendezvous.own());
      watch = new FolderWatch(files.nodes());
      follow(processes);
      processes.startAgent(files.node(), this::prepareAgent, folder.agentLog(files.node()));
      agentStarted = true;
      joined.accept(folder);
    }
    console.follow(membership);
    if (processes.result().isEmpty()) {
      follow(processes);
    }
  }

  /** The agent finds the masters through the folder's master addresses. */
  private List<String> prepareAgent() throws IOException {
    var job = files.job();
    RunFiles.write(files.line(), NodeLine.of(job, Set.of()));
    int ranks = job.ranksPerAgent() > 0 ? job.ranksPerAgent() : job.job().workers();
    var host = rendezvous.own().host();
    var command =
        JavaCommand.agent(
            host,
            rendezvous.store().place(),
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
            host,
            "--quiet");
    command.add(1, SupervisorWatch.flag());
    command.add(1, FolderWatch.flag(files.nodes()));
    return command;
  }

  /** Keeps the master and the file of the masters' addresses in line with the membership. */
  private void follow(NodeProcesses processes) throws IOException, InterruptedException {
    var addresses = membership.addresses();
    if (seat != null && !seat.serves(addresses.round(), membership.seat())) {
      processes.dropMaster();
      seat = null;
    }
    if (membership.seat().isEmpty()
        && addresses.equals(writtenAddresses)
        && !watch.changed(folder.root())) {
      return;
    }
    if (seat == null && Files.notExists(folder.secret())) {
      files.write(membership.record()); // The folder was deleted, and no master here repairs it.
    }
    boolean due = !addresses.equals(writtenAddresses) || Files.notExists(folder.masterAddresses());
    if (due && Files.isDirectory(folder.root())) {
      addresses.write(folder);
      writtenAddresses = addresses;
    }
    if (seat == null && !membership.seat().isEmpty()) {
      files.takeSeat(membership.record());
      var taken = new MasterSeat(folder, addresses.round(), membership.seat());
      var command = taken.command(rendezvous.own());
      processes.startMaster(() -> command, folder.masterLog());
      seat = taken;
    }
    if (seat != null) {
      seat.read(processes.master().orElseThrow());
    }
  }

  @Override
  public MasterFate fateOf(MasterService master, Phase phase) {
    return rendezvous.end().isPresent() ? MasterFate.AWAIT : seat.fateOf(master);
  }

  /** Processes that run do not need the run folder, but a seat's master has to start. */
  @Override
  public void tolerate(IOException failure) throws IOException {
    if (!agentStarted || seat == null && !membership.seat().isEmpty()) {
      throw failure;
    }
    watch.again(folder.root());
    if (!troubleShown) {
      troubleShown = true;
      console.say("cannot use this node's run folder, but training continues: cause=" + failure);
    }
  }

  @Override
  public Optional<Ending> ending(NodeProcesses processes, Phase phase, int signal)
      throws IOException {
    var decision = rendezvous.end().orElse(null);
    if (decision instanceof Decision.Refuse(var reason, var temporary)) {
      var message = reason + "; place=" + rendezvous.store().place();
      throw temporary ? UserError.requeue(message) : UserError.usage(message);
    }
    if (decision instanceof Decision.Report(var recorded)) {
      return Optional.of(ended(recorded, signal));
    }
    if (outcome == null && processes.result().isPresent()) {
      outcome = outcomeOf(processes.result().get(), phase, signal);
    }
    var told = told(processes);
    if (told.isPresent() && !told.get().runEnded()) {
      throw UserError.usage(told.get().sentence());
    }
    return isOver(processes) ? unrecorded(told, signal) : Optional.empty();
  }

  /** Returns the outcome that the master has sent to the agent before the agent exited. */
  private static Optional<NodeOutcome> told(NodeProcesses processes) {
    return processes.agents().stream().findFirst().flatMap(AgentService::outcome);
  }

  private boolean isOver(NodeProcesses processes) {
    return outcome != null || told(processes).isPresent();
  }

  private Outcome outcomeOf(Result written, Phase phase, int signal) throws IOException {
    var job = files.job().job();
    var result =
        new FinalCheckpoint(folder, job.checkpoint(), job.worker().managed()).conclude(written);
    boolean deserted =
        phase == Phase.STOPPING || phase == Phase.LEAVING && !membership.othersStay();
    boolean interrupted = deserted && result.state() == RunState.CANCELLED;
    int exitCode = interrupted ? ExitCodes.ofLeaving(signal) : result.exitCode();
    return new Outcome(exitCode, files.node().name(), result);
  }

  /** Waits for the recorded outcome, but exits with this node's own outcome if none comes. */
  private Optional<Ending> unrecorded(Optional<NodeOutcome> told, int signal) throws IOException {
    endedNs = endedNs == null ? System.nanoTime() : endedNs;
    if (System.nanoTime() - endedNs < (signal == 0 ? RECORDING_NS : RECORDING_NS / 6)) {
      return Optional.empty();
    }
    boolean isKnownHere = outcome != null && outcome.succeeded();
    var warning =
        "the end of the run is not recorded, so the same command would resume it%s: place=%s"
            .formatted(
                isKnownHere ? " on other hosts, until you repeat it on this one" : "",
                rendezvous.store().place());
    if (outcome != null) {
      var ended = ended(outcome, signal);
      var lines = Stream.concat(ended.lines().stream(), Stream.of(warning)).toList();
      return Optional.of(new Ending(ended.exitCode(), outcome, lines));
    }
    int exitCode = told.orElseThrow().exitCode();
    return Optional.of(
        new Ending(
            signal == 0 || ExitCodes.isComplete(exitCode) ? exitCode : ExitCodes.signal(signal),
            null,
            List.of(told.get().sentence(), warning)));
  }

  private Ending ended(Outcome recorded, int signal) throws IOException {
    boolean cancelled = recorded.result().state() == RunState.CANCELLED;
    int exitCode = signal != 0 && cancelled ? ExitCodes.signal(signal) : recorded.exitCode();
    return new Ending(exitCode, recorded, console.lastLines(recorded, exitCode));
  }

  @Override
  public Optional<Standing> standing(NodeProcesses processes) {
    if (!agentStarted) {
      return Optional.empty();
    }
    return Optional.of(
        new Standing(
            membership.led() || seat != null && seat.hasLeader(),
            isOver(processes),
            processes.agents().getFirst().gone(),
            membership.othersStay(),
            membership.stopping()));
  }

  @Override
  public boolean report(NodeProcesses processes, Phase phase) {
    boolean over = isOver(processes);
    var status =
        seat == null
            ? new NodeStatus(phase, 0, false, false, outcome, over, "", 0, folder.root().toString())
            : seat.status(phase, outcome, over);
    rendezvous.report(status);
    return status.ending() || seat != null && !seat.hasLeader();
  }

  @Override
  public void leave() throws IOException, InterruptedException {
    rendezvous.leave();
  }

  @Override
  public OptionalLong cleanUp(Outcome recorded) throws IOException {
    if (!agentStarted) {
      return OptionalLong.empty();
    }
    boolean finished = recorded != null && recorded.succeeded();
    var kept = finished ? OptionalLong.empty() : LeftoverSnapshots.keep(folder);
    LeftoverSnapshots.freeSharedMemory(folder, finished);
    if (recorded != null && recorded.node().equals(files.node().name())) {
      try {
        files.publish(recorded.result(), rendezvous.store());
      } catch (IOException e) { // The user still has to learn of the snapshots.
        console.say("cannot copy the run's last files: " + e);
      }
    }
    return kept;
  }

  @Override
  public List<String> farewell(Parting parting, NodeProcesses processes, OptionalLong kept) {
    var what =
        switch (parting) {
          case BEFORE_START -> " has left before the run started";
          case LEFT, MASTER_LOST -> " has left the run; the same command joins or resumes it";
          case KILLED -> " was killed; the same command resumes the run";
        };
    return List.of(name() + what);
  }
}
