package dev.muster.cli.process;

import dev.muster.cli.ExitCodes;
import dev.muster.cli.UserError;
import dev.muster.cli.container.ContainerProcess;
import dev.muster.cli.rendezvous.Announcement.Phase;
import dev.muster.cli.rendezvous.Decision;
import dev.muster.cli.rendezvous.Membership;
import dev.muster.cli.rendezvous.Outcome;
import dev.muster.cli.rendezvous.Rendezvous;
import dev.muster.protocol.run.NodeOutcome;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunState;
import dev.muster.worker.host.DeletedRun;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Stream;

/**
 * The {@code muster run} of one node of a named run, from its arrival to its exit code. It runs the
 * node's processes as the {@link Rendezvous} says, and reports back how they are. One thread.
 *
 * <p>A signal to one node makes its agent leave, and its master stays until then. If no other node
 * stays, the master stops the run instead, which saves the step and records an outcome.
 */
public final class NodeSupervisor {
  private static final long POLL_NS = TimeUnit.MILLISECONDS.toNanos(40);
  private static final long CALM_NS = TimeUnit.SECONDS.toNanos(1);

  /** A scheduler's signal reaches all nodes within this time. */
  private static final long TOGETHER_NS = TimeUnit.MILLISECONDS.toNanos(400);

  /** Less than the time after which the agent takes another signal for a request to die. */
  private static final long STOP_EXPECTED_NS = TimeUnit.MILLISECONDS.toNanos(1_500);

  /** How long a node that knows of the run's end waits for storage to record it. */
  private static final long RECORDING_NS = TimeUnit.SECONDS.toNanos(30);

  private static final long AGENT_EXIT_NS = TimeUnit.SECONDS.toNanos(20);
  private static final long MASTER_EXIT_NS = TimeUnit.SECONDS.toNanos(5);

  private static final String LEFT =
      "node %s has left the run; the same command joins or resumes it";

  /** How this node's part ends; the outcome is null if it leaves a run that has not ended. */
  private record Ending(int exitCode, Outcome outcome, List<String> lines) {}

  private final NodeFolder files;
  private final Rendezvous rendezvous;
  private final NodeConsole console;
  private final Interrupts interrupts;
  private final Set<Integer> passedOn;
  private final int restarts;

  private final LookPace pace = new LookPace(POLL_NS, CALM_NS, System.nanoTime());
  private NodeProcesses processes; // null before the node has joined
  private Phase phase = Phase.PRESENT;
  private int signal;
  private long leavingNs;
  private boolean everLed;
  private Outcome outcome; // of this node's master
  private OptionalLong kept = OptionalLong.empty(); // in snapshots, after the end
  private Long endedNs; // when this node learned that the run has ended; null before

  /**
   * Starts nothing yet.
   *
   * @param passedOn signals that the ranks of a plain command hear instead of SIGTERM
   * @param restarts restarts allowed for the master, and for the agent, within five minutes
   */
  public NodeSupervisor(
      NodeFolder files,
      Rendezvous rendezvous,
      NodeConsole console,
      Interrupts interrupts,
      Set<Integer> passedOn,
      int restarts) {
    this.files = files;
    this.rendezvous = rendezvous;
    this.console = console;
    this.interrupts = interrupts;
    this.passedOn = passedOn;
    this.restarts = restarts;
  }

  /**
   * Takes part in the run until it ends or this node leaves, and returns the exit code.
   *
   * @param joined gets the node's run folder once the node has its place in the run
   */
  public int run(Consumer<RunFolder> joined) throws IOException, InterruptedException {
    ContainerProcess.oomWarning().ifPresent(console::say);
    rendezvous.onChange(this::wake);
    rendezvous.start(console::say);
    Ending ending = null;
    try {
      while (ending == null) {
        int next = interrupts.await(pace.pauseNs(System.nanoTime()));
        boolean outside = processes == null;
        ending = next == 0 ? step() : signalled(next);
        if (outside && processes != null) {
          joined.accept(files.folder());
        }
      }
    } catch (DeletedRun.StillRunningException e) {
      throw UserError.usage(e.getMessage());
    } catch (IOException e) {
      throw UserError.requeue(
          "this node leaves the run because it cannot use its run folder: folder=%s cause=%s"
              .formatted(files.folder().root(), e));
    } finally {
      end(ending == null ? null : ending.outcome());
    }
    var lines =
        ending.outcome() == null
            ? ending.lines()
            : LeftoverSnapshots.addTo(
                ending.lines(), kept, ending.outcome().result(), files.folder());
    ContainerProcess.reportEnd(String.join("\n", lines));
    console.close(lines, interrupts, signal != 0);
    return ending.exitCode();
  }

  /** A process has ended, or the rendezvous has news. Any thread. */
  private void wake() {
    pace.news(System.nanoTime());
    interrupts.wake();
  }

  private Ending signalled(int next) {
    pace.news(System.nanoTime());
    if (signal != 0) {
      return left("node %s was killed; the same command resumes the run");
    }
    signal = next;
    if (!everLed) {
      return left("node %s has left before the run started");
    }
    console.say(
        "node %s is leaving the run; press Ctrl-C again to kill it".formatted(files.node()));
    leave();
    return null;
  }

  private void leave() {
    if (phase == Phase.PRESENT) {
      phase = Phase.LEAVING;
      leavingNs = System.nanoTime();
    }
  }

  /** Returns null while the node takes part. */
  private Ending step() throws IOException, InterruptedException {
    var decision = rendezvous.end().orElse(null);
    if (decision instanceof Decision.Refuse(var reason, var temporary)) {
      var message = reason + "; place=" + rendezvous.store().place();
      throw temporary ? UserError.requeue(message) : UserError.usage(message);
    }
    if (decision instanceof Decision.Report(var recorded)) {
      return ended(recorded);
    }
    var place = rendezvous.membership().orElse(null);
    if (place == null) {
      return null;
    }
    if (processes == null) {
      files.prepare(place.record());
      files.noteBeginning(place.record(), rendezvous.store());
      console.open(place, rendezvous.own());
      processes = new NodeProcesses(files, rendezvous, place, restarts, console::say, this::wake);
    }
    console.follow(place);
    processes.supervise(place, phase == Phase.PRESENT);
    everLed |= place.led() || processes.hasLeader();
    if (outcome == null && processes.result().isPresent()) {
      outcome = outcomeOf(processes.result().get(), place);
    }
    var told = processes.agent().outcome();
    if (told.isPresent() && !told.get().runEnded()) {
      throw UserError.usage(told.get().sentence());
    }
    boolean over = outcome != null || told.isPresent();
    if (!over && processes.masterGivenUp()) {
      return left(LEFT);
    }
    if (!over && processes.agent().gone()) {
      leave();
    }
    var ending = over ? unrecorded(told) : phase == Phase.PRESENT ? null : depart(place);
    var status = processes.status(phase, outcome);
    boolean leaderless = processes.master().isPresent() && !status.hasLeader();
    if (phase != Phase.PRESENT || status.ending() || leaderless) {
      pace.news(System.nanoTime());
    }
    rendezvous.report(status);
    return ending;
  }

  private Outcome outcomeOf(Result written, Membership place) throws IOException {
    var job = files.job().job();
    var checkpoint = new FinalCheckpoint(files.folder(), job.checkpoint(), job.worker().managed());
    var result = checkpoint.conclude(written);
    boolean deserted = phase == Phase.STOPPING || phase == Phase.LEAVING && !place.othersStay();
    boolean interrupted = deserted && result.state() == RunState.CANCELLED;
    return new Outcome(interrupted ? leftCode() : result.exitCode(), files.node().name(), result);
  }

  /** Takes the next step out of a run that has not ended; returns null until the node may exit. */
  private Ending depart(Membership place) {
    var master = processes.master().orElse(null);
    if (master != null && (phase == Phase.STOPPING || !place.othersStay())) {
      phase = Phase.STOPPING;
      if (!master.stopping()) {
        master.stopRun(passedOn.contains(signal) ? signal : 0);
      }
      return null;
    }
    long waitedNs = System.nanoTime() - leavingNs;
    if (waitedNs < (place.othersStay() ? TOGETHER_NS : STOP_EXPECTED_NS)) {
      return null;
    }
    if (processes.agent().gone()) {
      return left(LEFT);
    }
    if (!place.stopping()) {
      processes.agent().askToLeave();
    }
    return null;
  }

  /** Waits for the recorded outcome, but exits with what this node knows if none comes. */
  private Ending unrecorded(Optional<NodeOutcome> told) throws IOException {
    endedNs = endedNs == null ? System.nanoTime() : endedNs;
    if (System.nanoTime() - endedNs < (signal == 0 ? RECORDING_NS : RECORDING_NS / 6)) {
      return null;
    }
    boolean isKnownHere = outcome != null && outcome.succeeded();
    var warning =
        "the end of the run is not recorded, so the same command would resume it%s: place=%s"
            .formatted(
                isKnownHere ? " on other hosts, until you repeat it on this one" : "",
                rendezvous.store().place());
    if (outcome != null) {
      var ended = ended(outcome);
      var lines = Stream.concat(ended.lines().stream(), Stream.of(warning)).toList();
      return new Ending(ended.exitCode(), outcome, lines);
    }
    int exitCode = told.orElseThrow().exitCode();
    return new Ending(
        signal == 0 || ExitCodes.isComplete(exitCode) ? exitCode : leftCode(),
        null,
        List.of(told.get().sentence(), warning));
  }

  private Ending ended(Outcome recorded) throws IOException {
    boolean cancelled = recorded.result().state() == RunState.CANCELLED;
    int exitCode = signal != 0 && cancelled ? leftCode() : recorded.exitCode();
    return new Ending(exitCode, recorded, console.lastLines(recorded, exitCode));
  }

  private Ending left(String line) {
    return new Ending(leftCode(), null, List.of(line.formatted(files.node())));
  }

  /** Never 0, which a scheduler would take for a finished job. */
  private int leftCode() {
    return signal == 0 ? ExitCodes.REQUEUE : ExitCodes.signal(signal);
  }

  /** The seat is vacated before the master has exited, so that its successor starts meanwhile. */
  private void end(Outcome recorded) throws IOException, InterruptedException {
    if (processes == null) {
      rendezvous.leave();
      return;
    }
    processes.agent().end(recorded == null ? 0 : AGENT_EXIT_NS);
    var master = processes.master().orElse(null);
    if (master != null && outcome == null) {
      master.dismiss();
    }
    rendezvous.leave();
    if (master != null) {
      master.awaitOrKill(MASTER_EXIT_NS);
    }
    try {
      kept = processes.cleanUp(recorded != null && recorded.succeeded());
      if (recorded != null && recorded.node().equals(files.node().name())) {
        files.publish(recorded.result(), rendezvous.store());
      }
    } catch (IOException e) {
      console.say("cannot copy or remove the run's last files: " + e);
    }
  }
}
