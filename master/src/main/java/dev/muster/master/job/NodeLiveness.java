package dev.muster.master.job;

import dev.muster.master.checkpoint.CheckpointLedger;
import dev.muster.master.checkpoint.Exposure;
import dev.muster.master.health.DeadHostDetector;
import dev.muster.master.health.MasterStalls;
import dev.muster.master.health.NodeHealth;
import dev.muster.master.health.NodeState;
import dev.muster.master.job.end.JobEndDecision;
import dev.muster.master.job.end.JobShutdown;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.Node;
import dev.muster.master.job.state.Heartbeats;
import dev.muster.master.job.state.JobAction;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.Phase;
import dev.muster.master.job.state.StepProgress;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Buggify;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.core.Observation;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;

/** Nodes that fall silent: suspect at first, and given up with their workers in the end. */
final class NodeLiveness {
  private static final String HEALTH = "health";
  private static final String HOST_GONE = "host gone";

  /**
   * Agents may have to find the new master first. Where steps go on that is no matter: they show
   * who lives. Scripts may be started anew at a false verdict, which costs more than this.
   */
  private static final long SEARCH_NS = 2_000_000_000L;

  private static final int FEW_NODES = 64;

  private final JobView job;
  private final StepProgress steps;
  private final Fleet fleet;
  private final Heartbeats heartbeats;
  private final DeadHostDetector witnesses;
  private final CheckpointLedger ledger;
  private final Exposure exposure;
  private final WorkerLifecycle workers;
  private final JobEndDecision ending;
  private final JobShutdown closing;
  private final Map<NodeId, Long> awaited = new TreeMap<>(); // at which step last
  private final Set<NodeId> told = new TreeSet<>(); // that they are awaited
  private final Set<NodeId> answering = new TreeSet<>(); // their hosts, since this master began
  private final transient MasterStalls stalls = new MasterStalls();
  private long startedNs; // this master
  private long returnedNs; // the latest node that has found this master
  private boolean returned; // one has

  /**
   * Creates the liveness tracker for the nodes of one job.
   *
   * @param witnesses what other hosts say of a silent one
   * @param ledger told that a node's memory is lost
   * @param exposure told how often the job loses nodes
   */
  NodeLiveness(
      JobView job,
      StepProgress steps,
      Fleet fleet,
      Heartbeats heartbeats,
      DeadHostDetector witnesses,
      CheckpointLedger ledger,
      Exposure exposure,
      WorkerLifecycle workers,
      JobEndDecision ending,
      JobShutdown closing) {
    this.job = job;
    this.steps = steps;
    this.fleet = fleet;
    this.heartbeats = heartbeats;
    this.witnesses = witnesses;
    this.ledger = ledger;
    this.exposure = exposure;
    this.workers = workers;
    this.ending = ending;
    this.closing = closing;
  }

  /** Another master has begun: nodes of a former one's time have to come back. */
  void masterStarted(Effects<JobEvent> fx) {
    witnesses.masterStarted(job.incarnation());
    stalls.clear();
    awaited.clear();
    told.clear();
    answering.clear();
    startedNs = fx.nowNs();
    returned = false;
    var health = heartbeats.health();
    long graceNs = job.stepsTogether() ? 0 : SEARCH_NS;
    for (var node : fleet.nodes()) {
      fleet.unlink(node);
      health.heard(node.id, fx.nowNs() + graceNs);
      health.leased(node.id, fx.nowNs()); // the former master may have renewed it until just now
      health.closed(node.id, fx.nowNs());
    }
    watch(fx);
  }

  /** Its agent has found this master. */
  void registered(Node node, Effects<JobEvent> fx) {
    told.remove(node.id);
    returnedNs = fx.nowNs();
    returned = true;
  }

  private void watch(Effects<JobEvent> fx) {
    fx.timer(
        HEALTH,
        job.config().beatNs(),
        new JobEvent.HealthCheck(fx.nowNs() + job.config().beatNs()));
  }

  void linkLost(NodeId id, String reason, Effects<JobEvent> fx) {
    var node = fleet.node(id);
    if (!node.linked()) {
      return;
    }
    fleet.unlink(node);
    heartbeats.health().closed(id, fx.nowNs());
    awaited.put(id, job.committedStep());
    boolean works = closing.awaitsProcesses() && !fleet.on(node).isEmpty();
    if (job.ending() && !job.saving() && !works) {
      goneHome(node, fx);
      return;
    }
    fx.note(
        "node.suspect",
        "node %s is suspect: it disconnected (%s); it has %.1f s to reconnect"
            .formatted(id, reason, job.config().reconnectNs() / 1e9));
  }

  /**
   * At the end of the job a link that ends is an agent that went home; its workers are gone with
   * it.
   */
  private void goneHome(Node node, Effects<JobEvent> fx) {
    fleet.giveUp(node);
    fleet.on(node).forEach(w -> fleet.remove(w.id));
    closing.workerGone(fx);
  }

  /** Checks the heartbeats; a node that has been silent for too long gets an event of its own. */
  void checkHealth(long dueNs, Effects<JobEvent> fx) {
    if (fx.nowNs() - dueNs > job.config().beatNs()) {
      stalls.add(dueNs, fx.nowNs());
    }
    watch(fx);
    var health = heartbeats.health();
    for (var change : health.decide(fx.nowNs(), seen -> isExcused(seen, fx.nowNs())).changes()) {
      if (change.from().ordinal() < NodeState.DEAD.ordinal()
          && change.to().orElse(NodeState.FENCED).ordinal() >= NodeState.DEAD.ordinal()) {
        var node = fleet.node(change.node());
        if (mayBeBusy(node, fx.nowNs()) || mayStandInLine(node, fx.nowNs())) {
          health.witnessed(change.node(), fx.nowNs());
          continue;
        }
        long silentNs =
            health.sighting(change.node()).map(s -> fx.nowNs() - s.lastHeardNs()).orElse(0L);
        var answered = witnesses.answeredTo(change.node());
        String others = answered.isEmpty() ? "" : "though its host answers " + names(answered);
        tell(new JobEvent.NodeSilent(change.node(), change.reason(), silentNs, others), fx);
      }
    }
  }

  /** Whether the silence may be this master's own doing. */
  private boolean isExcused(NodeHealth.Sighting seen, long nowNs) {
    long heardNs = seen.lastHeardNs();
    long timeoutNs = job.config().nodeTimeoutNs();
    // Agents leave a master that stalls for long, and ask the others before they come back.
    boolean drivenOff = stalls.anyEnded(SEARCH_NS, heardNs - timeoutNs);
    return nowNs - heardNs - stalls.sinceNs(heardNs)
        <= job.config().health().silenceNs(seen.linked() || drivenOff);
  }

  /**
   * Other hosts have found out that its host has no power or no network.
   *
   * @param witnesses on other hosts than the node
   */
  void gone(Node node, List<NodeId> witnesses, long silentNs, Effects<JobEvent> fx) {
    String others = "and its host does not answer " + names(witnesses);
    tell(new JobEvent.NodeSilent(node.id, HOST_GONE, silentNs, others), fx);
  }

  private static String names(List<NodeId> nodes) {
    return nodes.stream().map(NodeId::name).collect(Collectors.joining(" and "));
  }

  private void tell(JobEvent.NodeSilent silent, Effects<JobEvent> fx) {
    boolean late = fx.buggified(Buggify.SILENCE_TOLD_LATE, silent.node().hashCode());
    fx.timer("silent/" + silent.node(), late ? job.config().beatNs() : 0, silent);
  }

  void silent(JobEvent.NodeSilent silent, Effects<JobEvent> fx) {
    var node = fleet.node(silent.node());
    boolean cameSince = node.linked() && node.registeredNs() > fx.nowNs() - silent.silentNs();
    if (node.lost() || cameSince) {
      return;
    }
    boolean gone = silent.reason().equals(HOST_GONE);
    if (!gone && maySearch(node, fx.nowNs())) {
      heartbeats.health().witnessed(node.id, returned ? returnedNs : fx.nowNs());
      return;
    }
    if (shownToLive(node)) {
      heartbeats.health().witnessed(node.id, fx.nowNs());
      if (told.add(node.id)) {
        fx.note(
            "node.awaited",
            "node %s has not reconnected yet; its group is making progress, so it is alive"
                .formatted(node.id));
      }
      return;
    }
    String reason =
        node.linked()
            ? "silent for %.1f s".formatted(silent.silentNs() / 1e9)
                + (silent.others().isEmpty() ? "" : ", " + silent.others())
            : "it disconnected and did not reconnect" + (gone ? ", " + silent.others() : "");
    if (node.linked()) {
      fx.perform(new JobAction.Disconnect(node.id));
    }
    if (job.group().spans(node.id)) {
      exposure.nodeLost(job.group().generation());
    }
    giveUp(node, reason, silent.silentNs(), fx);
  }

  /**
   * Whether it may not have found a new master yet. All look for it from the same moment on, which
   * the first that comes shows, and on a busy machine they take longer.
   */
  private boolean maySearch(Node node, long nowNs) {
    if (!job.nodesReturn() || node.linked()) {
      return false;
    }
    boolean awaited = job.group().spans(node.id); // the job does not wait for a spare
    return returned && awaited
        ? nowNs - returnedNs < job.config().reconnectNs()
        : nowNs - startedNs < job.config().nodeTimeoutNs();
  }

  /** Its host has power, and its agent looks for this master with what time it gets. */
  private boolean mayBeBusy(Node node, long nowNs) {
    return job.nodesReturn()
        && !node.linked()
        && answering.contains(node.id)
        && nowNs - startedNs < job.config().nodeTimeoutNs();
  }

  /** A large fleet needs long for its handshakes with a new master, and comes back in bursts. */
  private boolean mayStandInLine(Node node, long nowNs) {
    return job.nodesReturn()
        && !node.linked()
        && fleet.nodes().size() > FEW_NODES
        && nowNs - (returned ? returnedNs : startedNs) < job.config().nodeTimeoutNs();
  }

  /** Other hosts have found out that its host has power. */
  void answers(Node node) {
    answering.add(node.id);
  }

  /** Its group has committed steps since its link ended: that takes all members. */
  private boolean shownToLive(Node node) {
    boolean member =
        job.phase() == Phase.TRAINING
            && job.stepsTogether()
            && !node.linked()
            && job.group().spans(node.id);
    long before = Math.max(steps.told(), awaited.getOrDefault(node.id, 0L));
    if (!member || job.committedStep() <= before) {
      return false;
    }
    awaited.put(node.id, job.committedStep());
    return true;
  }

  /**
   * Its workers are lost to the job; what they may still do is refused, and the lease ends them.
   *
   * @param silentNs since it was heard of last
   */
  void giveUp(Node node, String reason, long silentNs, Effects<JobEvent> fx) {
    var lost = fleet.on(node);
    lost.stream().filter(w -> !w.condemned()).forEach(w -> steps.lost(w, job.phase()));
    fx.note(
        new Observation(
            "node.lost",
            "node %s is lost: %s; its %d workers are declared dead"
                .formatted(node.id, reason, lost.size()),
            Map.of(
                "node", node.id.name(),
                "reason", reason,
                "workers", lost.size(),
                "step", job.committedStep())));
    remove(node, reason, silentNs, fx);
  }

  /** The node goes on notice and runs no rank any more, so nothing has failed. */
  void left(Node node, String reason, Effects<JobEvent> fx) {
    for (var worker : fleet.on(node)) {
      if (job.phase() == Phase.GATHERING) { // It may hold a later step than the next group will.
        steps.lost(worker, job.phase());
      }
      fleet.condemn(worker);
    }
    fx.note(
        new Observation(
            "node.left",
            "node %s has left (%s)".formatted(node.id, reason),
            Map.of("node", node.id.name(), "reason", reason, "step", job.committedStep())));
    remove(node, reason, 0, fx);
  }

  private void remove(Node node, String reason, long silentNs, Effects<JobEvent> fx) {
    fleet.giveUp(node);
    witnesses.lost(node.id);
    ledger.lost(node.id);
    for (var worker : fleet.on(node)) {
      workers.lost(worker.id, "node " + node.id + " lost: " + reason, silentNs, fx);
    }
    if (job.ending()) {
      ending.nodeGone(node.id, fx);
    }
  }
}
