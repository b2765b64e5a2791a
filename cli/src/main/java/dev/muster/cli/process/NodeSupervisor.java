package dev.muster.cli.process;

import dev.muster.cli.ExitCodes;
import dev.muster.cli.UserError;
import dev.muster.cli.container.ContainerProcess;
import dev.muster.cli.process.RunPlace.Ending;
import dev.muster.cli.process.RunPlace.Parting;
import dev.muster.cli.process.RunPlace.Standing;
import dev.muster.cli.rendezvous.Announcement.Phase;
import dev.muster.master.job.end.JobEndDecision;
import dev.muster.os.SignalBurst;
import dev.muster.worker.host.DeletedRun;
import java.io.IOException;
import java.util.List;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/**
 * The command of one node of a run, from its arrival to its exit code. It keeps the processes that
 * the node's {@link RunPlace} asks for, and answers signals. Not thread-safe.
 *
 * <p>A signal makes the node's agents leave, and its master stays until then. If no other node
 * stays, the master stops the run instead, which saves the step. A second signal kills the node.
 */
public final class NodeSupervisor {
  private static final long POLL_NS = TimeUnit.MILLISECONDS.toNanos(20);
  private static final long IDLE_POLL_NS = TimeUnit.SECONDS.toNanos(1);

  /** A scheduler's signal reaches all nodes within this time. */
  private static final long TOGETHER_NS = TimeUnit.MILLISECONDS.toNanos(400);

  /** Less than the time after which the agent takes another signal for a request to die. */
  private static final long STOP_EXPECTED_NS = TimeUnit.MILLISECONDS.toNanos(1_500);

  private static final long MASTER_EXIT_NS = TimeUnit.SECONDS.toNanos(5);

  /**
   * The user's settings for the supervisor.
   *
   * @param managed whether the ranks stop at a step, and not by a signal
   * @param passedOn signals that the ranks of an unmanaged command receive instead of SIGTERM
   * @param restarts restarts allowed for the master, and for each agent, within five minutes
   */
  public record Terms(boolean managed, Set<Integer> passedOn, int restarts) {}

  private final RunPlace place;
  private final SupervisorConsole console;
  private final Interrupts interrupts;
  private final Terms terms;
  private final NodeProcesses processes;
  private final LookPace pace = new LookPace(POLL_NS, IDLE_POLL_NS, System.nanoTime());
  private Standing standing; // null before the node has joined
  private Phase phase = Phase.PRESENT;
  private Parting parting; // null unless the node leaves before the run has ended
  private int signal;
  private long leavingNs;
  private boolean everLed;
  private boolean offeredToKill;

  /** Starts nothing yet. */
  public NodeSupervisor(
      RunPlace place, SupervisorConsole console, Interrupts interrupts, Terms terms) {
    this.place = place;
    this.console = console;
    this.interrupts = interrupts;
    this.terms = terms;
    this.processes = new NodeProcesses(place.folder(), terms.restarts(), console::say, this::wake);
  }

  /** Takes part in the run until it ends or this node leaves, and returns the exit code. */
  public int run() throws IOException, InterruptedException {
    place.enter(this::wake);
    Ending ending = null;
    OptionalLong kept;
    try {
      ending = step();
      while (ending == null) {
        int next = interrupts.await(pace.pauseNs(System.nanoTime()));
        ending = next == 0 ? null : signalled(next);
        ending = ending == null ? step() : ending;
      }
    } catch (DeletedRun.StillRunningException e) {
      throw UserError.usage(e.getMessage());
    } catch (IOException e) {
      throw UserError.requeue(
          "this node leaves the run because it cannot use its run folder: folder=%s cause=%s"
              .formatted(place.folder().root(), e));
    } finally {
      kept = end(ending);
    }
    show(ending, kept);
    return ending.exitCode();
  }

  /** A process has ended, or the place has news. Any thread. */
  private void wake() {
    pace.news(System.nanoTime());
    interrupts.wake();
  }

  private Ending signalled(int next) {
    pace.news(System.nanoTime());
    if (signal != 0) {
      return part(Parting.KILLED);
    }
    signal = next;
    if (!everLed) {
      return part(Parting.BEFORE_START);
    }
    if (standing.othersStay()) {
      offeredToKill = true;
      console.say(place.name() + " is leaving the run; press Ctrl-C again to kill it");
    } else {
      console.say(
          terms.managed() ? "stopping at the next step" : "stopping: the ranks get the signal");
    }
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
    try {
      place.arrange(processes);
      processes.superviseMaster(place, phase);
    } catch (IOException e) {
      place.tolerate(e);
    }
    processes.superviseAgents(phase == Phase.PRESENT);
    var ended = place.ending(processes, phase, signal);
    if (ended.isPresent()) {
      return ended.get();
    }
    standing = place.standing(processes).orElse(standing);
    if (standing == null) {
      return null;
    }
    everLed |= standing.led();
    var ending = standing.over() ? null : stayOrDepart();
    if (place.report(processes, phase) || phase != Phase.PRESENT) {
      pace.news(System.nanoTime());
    }
    return ending;
  }

  private Ending stayOrDepart() throws IOException {
    if (processes.masterGivenUp()) {
      return part(Parting.MASTER_LOST);
    }
    if (standing.deserted()) {
      leave();
    }
    return phase == Phase.PRESENT ? null : depart();
  }

  /** Takes the next step out of a run that has not ended; returns null until the node may exit. */
  private Ending depart() throws IOException {
    var master = processes.master().orElse(null);
    long waitedNs = System.nanoTime() - leavingNs;
    if (master != null && (phase == Phase.STOPPING || !standing.othersStay())) {
      phase = Phase.STOPPING;
      if (!master.stopping()) {
        master.stopRun(terms.passedOn().contains(signal) ? signal : 0);
      }
      if (signal != 0 && !offeredToKill && waitedNs >= SignalBurst.TOGETHER_NS) {
        offerToKill();
      }
      return null;
    }
    if (waitedNs < (standing.othersStay() ? TOGETHER_NS : STOP_EXPECTED_NS)) {
      return null;
    }
    if (processes.agents().stream().allMatch(AgentService::gone)) {
      return part(Parting.LEFT);
    }
    if (!standing.stopping()) {
      processes.agents().forEach(AgentService::askToLeave);
    }
    return null;
  }

  /** From now on, another signal counts as another request. */
  private void offerToKill() throws IOException {
    offeredToKill = true;
    boolean saves = new RunReader(place.folder()).progress().detail().equals(JobEndDecision.SAVING);
    console.say(
        (saves ? "saving the last step" : "stopping") + "; press Ctrl-C again to kill the run");
  }

  private Ending part(Parting why) {
    parting = why;
    return new Ending(ExitCodes.ofLeaving(signal), null, List.of());
  }

  /**
   * Ends the node's processes, and returns the newest step that stays in its snapshots. A seat is
   * vacated before its master has exited, so that the successor starts meanwhile.
   *
   * @param ending null after an error
   */
  private OptionalLong end(Ending ending) throws IOException, InterruptedException {
    if (place.adoptsAgents() && (ending == null || parting == Parting.MASTER_LOST)) {
      return OptionalLong.empty();
    }
    var outcome = ending == null ? null : ending.outcome();
    var master = processes.master().orElse(null);
    if (parting == Parting.KILLED && master != null && !standing.othersStay()) {
      master.kill();
    }
    if (parting == Parting.KILLED && place.adoptsAgents()) {
      processes.killAgentsOfFolder();
    }
    processes.endAgents(outcome != null);
    if (master != null && processes.result().isEmpty()) {
      master.dismiss();
    }
    place.leave();
    if (master != null) {
      master.awaitOrKill(MASTER_EXIT_NS);
    }
    try {
      return place.cleanUp(outcome);
    } catch (IOException e) {
      console.say("cannot copy or remove the run's last files: " + e);
      return OptionalLong.empty();
    }
  }

  private void show(Ending ending, OptionalLong kept) throws IOException, InterruptedException {
    var lines = parting == null ? ending.lines() : place.farewell(parting, processes, kept);
    if (ending.outcome() != null) {
      lines = LeftoverSnapshots.addTo(lines, kept, ending.outcome().result(), place.folder());
    }
    if (parting == Parting.KILLED || parting == Parting.LEFT) {
      var inMemory = LeftoverSnapshots.inMemory(place.folder());
      lines = Stream.concat(lines.stream(), inMemory.stream()).toList();
    }
    if (!lines.isEmpty()) {
      ContainerProcess.reportEnd(String.join("\n", lines));
    }
    if (parting == Parting.KILLED) {
      console.skipTo(lines);
    } else {
      console.close(lines, place.folder().logs(), interrupts, signal != 0);
    }
  }
}
