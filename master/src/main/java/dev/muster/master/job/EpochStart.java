package dev.muster.master.job;

import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.RollCall;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobState;
import dev.muster.master.job.state.StatusLine;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.PeerId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.JobDetail.Doing;
import dev.muster.protocol.run.MasterAddresses;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.BiConsumer;

/**
 * The beginning of a round of a named run, whose masters have an empty journal. Any living node may
 * hold the newest step, so nothing is decided until all of them have registered, or the leases of
 * the absent nodes have expired. Until then agents only get their leases renewed, and a group that
 * trains keeps training. {@link Adoption} then takes over the workers that the agents report.
 *
 * <p>This class and its events say epoch for round, because a journal's snapshots store the names
 * of classes and fields.
 */
final class EpochStart {
  private static final String TIMER = "epoch";

  private final JobState state;
  private final Fleet fleet;
  private final StatusLine status;
  private final Registration registration;
  private final Adoption adoption;
  private final transient BiConsumer<JobEvent, Effects<JobEvent>> router;

  private final Set<NodeId> living = new TreeSet<>();
  private final Map<NodeId, ToMaster.Register> registered = new TreeMap<>();
  private final List<JobEvent> postponed = new ArrayList<>();
  private boolean waiting;
  private boolean storageAwaited;

  /**
   * Waits for nothing until {@link JobEvent.EpochBegun}.
   *
   * @param router takes an event to the parts of the job
   */
  EpochStart(
      JobState state,
      Fleet fleet,
      StatusLine status,
      Registration registration,
      Adoption adoption,
      BiConsumer<JobEvent, Effects<JobEvent>> router) {
    this.state = state;
    this.fleet = fleet;
    this.status = status;
    this.registration = registration;
    this.adoption = adoption;
    this.router = router;
  }

  void begin(List<NodeId> nodes) {
    living.addAll(nodes);
    waiting = true;
    // Other workers have their Inventory. A script's own saves carry generations too.
    storageAwaited = state.hasStandIns() && state.spec().checkpoint().persists();
  }

  /** Passes an event on, now or when the wait is over. */
  void handle(JobEvent event, Effects<JobEvent> fx) {
    if (!waiting || state.ending()) {
      if (event instanceof JobEvent.FromAgent(var _, ToMaster.Register register)) {
        adoption.beforeRegistration(register, fx);
      }
      router.accept(event, fx);
      return;
    }
    switch (event) {
      case JobEvent.FromAgent(var _, ToMaster.Register register) -> registers(register, fx);
      case JobEvent.FromAgent(var node, var message) -> heard(node, message, fx);
      case JobEvent.LinkLost _ -> postponed.add(event);
      case JobEvent.Answered _ -> {} // the journal's form of answers, which were dropped
      case JobEvent.Recheck _ when !registered.isEmpty() -> {}
      case JobEvent.NodesAlive(var nodes) -> {
        living.retainAll(nodes);
        endIfComplete(fx);
      }
      case JobEvent.EpochOverdue _ -> end(fx);
      case JobEvent.StopRequested _, JobEvent.Signalled _ -> {
        end(fx);
        router.accept(event, fx);
      }
      case JobEvent.Started _ -> { // another leader, to which all agents register again
        registered.clear();
        postponed.clear();
        router.accept(event, fx);
      }
      default -> router.accept(event, fx);
    }
  }

  private void registers(ToMaster.Register register, Effects<JobEvent> fx) {
    var node = register.node();
    if (registration.rejects(fleet.node(node), register, fx)) {
      living.remove(node);
      endIfComplete(fx);
      return;
    }
    if (registered.isEmpty()) {
      var config = state.config();
      long limitNs = MasterAddresses.LEASES_TO_BEGIN * (config.leaseNs() + config.driftNs());
      fx.timer(TIMER, limitNs, new JobEvent.EpochOverdue());
    }
    registered.put(node, register);
    postponed.removeIf(
        event -> event instanceof JobEvent.LinkLost lost && lost.node().equals(node));
    // The last node is welcomed here too: another node's registration may be handled first, and
    // launch workers on this node.
    registration.welcome(fleet.node(node), fx);
    if (storageAwaited) {
      fx.send(PeerId.agent(node), new ToAgent.ListCheckpoints());
    }
    endIfComplete(fx);
  }

  /** A message that is dropped here is sent again after the second welcome. */
  private void heard(NodeId node, ToMaster message, Effects<JobEvent> fx) {
    if (message instanceof ToMaster.Beat beat) {
      beat.nodes()
          .forEach(digest ->
              fx.send(
                  PeerId.agent(node),
                  new ToAgent.Lease(digest.sequence(), Generation.NONE, false)));
    } else if (message instanceof ToMaster.CheckpointsListed listed) {
      listed.stored().forEach(stored -> state.seen(stored.generation()));
      storageAwaited = false;
      endIfComplete(fx);
    } else if (!(message instanceof ToMaster.Answer)) {
      var event = new JobEvent.FromAgent(node, message);
      if (JournaledEvents.includes(event)) {
        postponed.add(event);
      }
    }
  }

  private List<NodeId> missing() {
    return living.stream().filter(node -> !registered.containsKey(node)).toList();
  }

  private boolean isComplete() {
    return !registered.isEmpty() && !storageAwaited && registered.keySet().containsAll(living);
  }

  private void endIfComplete(Effects<JobEvent> fx) {
    if (isComplete()) {
      end(fx);
    } else if (!missing().isEmpty()) {
      status.says(Doing.WAITING, "waiting for the agents of " + RollCall.text(missing()), fx);
    }
  }

  private void end(Effects<JobEvent> fx) {
    waiting = false;
    fx.cancel(TIMER);
    if (!missing().isEmpty()) {
      fx.note("epoch.incomplete", "continuing without the agents of " + RollCall.text(missing()));
    }
    adoption.takeOver(registered.values(), fx);
    registered.forEach(
        (node, register) -> router.accept(new JobEvent.FromAgent(node, register), fx));
    postponed.forEach(event -> router.accept(event, fx));
    adoption.fitSize(fx);
    registered.clear();
    postponed.clear();
    living.clear();
  }
}
