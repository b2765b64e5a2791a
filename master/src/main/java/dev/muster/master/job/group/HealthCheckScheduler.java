package dev.muster.master.job.group;

import dev.muster.master.budget.Failure;
import dev.muster.master.budget.FailureKind;
import dev.muster.master.health.NodeHealthChecks;
import dev.muster.master.health.NodeHealthChecks.Flaw;
import dev.muster.master.health.NodeHealthChecks.Pair;
import dev.muster.master.health.NodeHealthChecks.Slowness;
import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.Node;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.Phase;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToMaster;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Stream;

/**
 * Which nodes are fit to train. Before the first group all are tried at once, which delays it by
 * some tenths of a second; a job on one machine tries none. Later a group never waits: who comes
 * back, or has lost a rank, is tried while the others train, and before it gets another one.
 *
 * <p>A node that fails is left out, like one that the others do not reach ({@link
 * ConnectivityChecks}), and tried again at growing intervals; one whose results are wrong, once its
 * agent is started again.
 */
public final class HealthCheckScheduler {
  private static final String TIMER = "fitness";
  private static final long PROVEN_NS = 60_000_000_000L; // losing ranks does not try it again
  private static final long FIRST_NS = 3_000_000_000L; // then the first group has waited enough

  private final JobView job;
  private final Fleet fleet;
  private final ConnectivityChecks reach;
  private final HealthCheckRound round;
  private final Map<NodeId, Tried> known = new HashMap<>(); // looked up, never walked
  private final TreeSet<NodeId> due = new TreeSet<>();
  private final TreeMap<NodeId, Flaw> unfit = new TreeMap<>();
  private final TreeMap<NodeId, ReconnectBackoff> patience = new TreeMap<>();
  private final SlowNodes slow = new SlowNodes();
  private NodeHealthChecks trials; // null: none are under way
  private Set<NodeId> underTrial = Set.of();
  private long beganNs;
  private long fastWorkNs; // 0: unknown
  private boolean armed;

  /** By which agent, and when. */
  private record Tried(long incarnation, long atNs) {}

  /**
   * Creates the scheduler for the nodes of one job.
   *
   * @param reach told of two that are well, but not with each other
   */
  public HealthCheckScheduler(
      JobView job, Fleet fleet, AgentCommands orders, ConnectivityChecks reach) {
    this.job = job;
    this.fleet = fleet;
    this.reach = reach;
    this.round = new HealthCheckRound(fleet, orders);
  }

  private boolean off() {
    return !job.config().triesNodes();
  }

  /** Nodes are slow that took longer than others. */
  SlowNodes slow() {
    return slow;
  }

  /** Returns a clause on a node that its check has found broken or slow. */
  Optional<String> verdictOn(Node node) {
    if (unfit.containsKey(node.id)) {
      return Optional.of("has failed its health check");
    }
    return Optional.ofNullable(slow.of(node))
        .map(how -> "is slow: " + HealthCheckReports.what(how));
  }

  /** What nodes were asked is not answered to this master. */
  void masterReplaced(long nowNs) {
    round.forget();
    due.addAll(underTrial);
    ended();
    patience.replaceAll((_, waits) -> waits.dueAt(nowNs));
  }

  /** Another agent than the one that was tried is, unless its ranks have trained already. */
  void nodeBack(NodeId node, ToMaster.Register register, long nowNs) {
    var before = known.get(node);
    if (register.workers().stream().anyMatch(w -> !w.generation().equals(Generation.NONE))) {
      known.putIfAbsent(node, new Tried(register.incarnation(), nowNs));
    } else if (before == null || before.incarnation() != register.incarnation()) {
      due.add(node);
    }
  }

  /** A rank was lost: unless it is the user's fault, it may be that of its node. */
  void lost(Failure failure, long nowNs) {
    var node = failure.worker().node();
    var before = known.get(node);
    boolean proven = before != null && nowNs - before.atNs() < PROVEN_NS;
    boolean ofNode =
        failure.kind() == FailureKind.INFRASTRUCTURE || failure.kind() == FailureKind.HANG;
    if (failure.rank() >= 0 && ofNode && !proven) {
      due.add(node);
    }
  }

  /**
   * Takes a node's result, and returns whether {@link #look} must follow. Nothing changes while the
   * round waits for other nodes, and to choose a group for each answer would take quadratic time.
   */
  boolean told(ToMaster.NodeTried told, long nowNs) {
    if (round.told(told)) {
      return round.over(nowNs);
    }
    patience.computeIfPresent(told.node(), (_, waits) -> waits.dueAt(nowNs)); // too late
    return true;
  }

  /**
   * Whether the first group can form. Otherwise its nodes are being tried, and {@link
   * JobEvent.Recheck} or an answer follows.
   */
  boolean passed(Effects<JobEvent> fx) {
    if (off() || !job.firstGroup()) {
      return true;
    }
    if (trials == null) {
      var machines = NodesByMachine.of(fleet, takingPart());
      if (machines.stream().allMatch(node -> isTried(node))) {
        return true;
      }
      if (machines.size() < 2) {
        return true; // nodes that join later have a peer to be compared with
      }
      begin(machines, List.of(), fx);
    }
    return trials == null;
  }

  private List<NodeId> takingPart() {
    return fleet.nodes().stream().filter(Node::takesPart).map(node -> node.id).toList();
  }

  private boolean isTried(Node node) {
    var before = known.get(node.id);
    return before != null && before.incarnation() == node.incarnation();
  }

  /** Whether a node is being tried that could have a rank afterwards. */
  boolean underWay() {
    return trials != null;
  }

  /** Ends trials that are over, and begins those that are due while a group trains. */
  void look(Effects<JobEvent> fx) {
    if (off() || job.ending()) {
      return;
    }
    while (round.over(fx.nowNs())) {
      round.end().forEach(trials::tried);
      next(fx);
    }
    if (job.phase() == Phase.TRAINING) {
      beginDue(fx);
    }
    arm(fx);
  }

  /** Begins the checks that are due while a group waits for nodes: an excluded one may pass now. */
  void waits(Effects<JobEvent> fx) {
    boolean before = job.firstGroup() && unfit.isEmpty(); // all will be tried
    if (!off() && !before && fleet.count().starting() == 0) {
      beginDue(fx);
      arm(fx);
    }
  }

  private void beginDue(Effects<JobEvent> fx) {
    patience.forEach((node, waits) -> {
      if (waits.dueNs() <= fx.nowNs()) {
        due.add(node);
      }
    });
    if (trials != null || due.isEmpty()) {
      return;
    }
    var able = due.stream().filter(id -> isAble(fleet.node(id))).toList();
    able.forEach(due::remove);
    var machines = NodesByMachine.of(fleet, able);
    if (!machines.isEmpty()) {
      var helpers = helpers(machines);
      if (machines.size() + helpers.size() > 1) {
        begin(machines, helpers, fx);
      }
    }
  }

  /** On other machines, members first: these are the ones to be reached. */
  private List<Node> helpers(List<Node> tried) {
    var machines = new TreeSet<>(tried.stream().map(Node::machine).toList());
    var others =
        Stream.concat(job.group().nodes().stream().map(fleet::node), fleet.nodes().stream())
            .filter(node -> node.takesPart() && !machines.contains(node.machine()))
            .distinct()
            .limit(tried.size() + NodeHealthChecks.ROUNDS)
            .map(node -> node.id)
            .toList();
    return NodesByMachine.of(fleet, others);
  }

  /** What cannot be reached is tried once it can. */
  private static boolean isAble(Node node) {
    return node.usable() && !node.apart();
  }

  private void begin(List<Node> machines, List<Node> helpers, Effects<JobEvent> fx) {
    beganNs = fx.nowNs();
    underTrial = new TreeSet<>(machines.stream().map(node -> node.id).toList());
    trials = new NodeHealthChecks(underTrial, helpers.stream().map(n -> n.id).toList(), fastWorkNs);
    next(fx);
    arm(fx);
  }

  private void next(Effects<JobEvent> fx) {
    boolean late = job.firstGroup() && fx.nowNs() - beganNs > FIRST_NS;
    var pairs = late ? List.<Pair>of() : trials.next();
    if (pairs.isEmpty()) {
      conclude(fx);
      ended();
    } else {
      round.begin(pairs, underTrial, fx);
    }
  }

  private void ended() {
    trials = null;
    underTrial = Set.of();
  }

  private void conclude(Effects<JobEvent> fx) {
    var findings = trials.findings();
    boolean quiet = job.firstGroup();
    fastWorkNs = quiet || fastWorkNs == 0 ? trials.fastWorkNs() : fastWorkNs;
    for (var id : underTrial) {
      var node = fleet.node(id);
      if (!node.usable()) {
        continue; // lost, which others have told
      }
      known.put(id, new Tried(node.incarnation(), fx.nowNs()));
      due.remove(id);
      var slowness = findings.slow().get(id);
      if (slowness != null && !trials.isSure(id)) {
        due.add(id); // while the group trains
        slowness = null;
      }
      judge(node, findings.broken().get(id), slowness, fx);
    }
    findings.apart().forEach(this::apart);
    if (quiet) {
      HealthCheckReports.all(trials, fx.nowNs() - beganNs, fx);
    }
  }

  private void judge(Node node, Flaw flaw, Slowness slowness, Effects<JobEvent> fx) {
    boolean needed =
        isNeeded(node)
            || flaw != null && NodesByMachine.mates(fleet, node).stream().anyMatch(this::isNeeded);
    if (needed && flaw == Flaw.WRONG) {
      HealthCheckReports.leaves(node, fx);
    } else if (needed) {
      return; // its ranks are the better trial, and do not leave it quiet
    } else if (flaw == Flaw.SILENT) {
      HealthCheckReports.busy(
          node, fx); // its agent beats: ranks that start there may keep it from more
      isWell(node, fx);
    } else if (flaw != null) {
      leaveOut(node, flaw, fx);
    } else {
      isWell(node, fx);
      if (slow.judged(node, slowness)) {
        HealthCheckReports.slow(node, slowness, fx);
      }
    }
  }

  /** Whether it has ranks, or what a group may go on from. */
  private boolean isNeeded(Node node) {
    return fleet.on(node).stream()
        .anyMatch(worker ->
            !worker.condemned()
                && (worker.member()
                    || worker.appliedStep() > 0 && worker.appliedStep() >= job.committedStep()));
  }

  private void isWell(Node node, Effects<JobEvent> fx) {
    if (unfit.remove(node.id) != null) {
      patience.remove(node.id);
      NodesByMachine.mates(fleet, node).forEach(mate -> fleet.unfit(mate, false));
      HealthCheckReports.well(node, fx);
    }
  }

  private void leaveOut(Node node, Flaw flaw, Effects<JobEvent> fx) {
    boolean told = flaw.equals(unfit.put(node.id, flaw));
    if (flaw == Flaw.WRONG) {
      patience.remove(node.id); // until its agent is started again
    } else {
      var before = patience.getOrDefault(node.id, ReconnectBackoff.NEW);
      patience.put(node.id, told ? before.tried(fx.nowNs()) : before.leftOut(fx.nowNs()));
    }
    NodesByMachine.mates(fleet, node).forEach(mate -> fleet.unfit(mate, true));
    if (!told) {
      HealthCheckReports.unfit(node, flaw, round.problem(node.id), fx);
    }
  }

  /** Reports a pair that fails only together as two nodes that cannot reach each other. */
  private void apart(Pair pair) {
    var failure = round.failure(pair);
    var other = failure.node().equals(pair.one()) ? pair.other() : pair.one();
    reach.failed(failure.node(), other, failure.problem());
    due.add(pair.one()); // once they reach each other
    due.add(pair.other());
  }

  /** Whom the job goes on without and who holds it up, to be put behind what it does. */
  String remark() {
    var out = unfit.keySet().stream().filter(id -> fleet.node(id).usable()).findFirst();
    return reach.remark()
        + fleet.gpuRemark()
        + out.map(id -> HealthCheckReports.remark(id, unfit.get(id))).orElse("")
        + slowMember()
            .map(node ->
                "; node %s is slow: %s".formatted(node.id, HealthCheckReports.what(slow.of(node))))
            .orElse("");
  }

  private Optional<Node> slowMember() {
    return slow.isEmpty()
        ? Optional.empty()
        : job.group().nodes().stream().map(fleet::node).filter(slow::has).findFirst();
  }

  private void arm(Effects<JobEvent> fx) {
    long nextNs = round.untilNs();
    for (var waits : patience.values()) {
      if (waits.dueNs() > fx.nowNs()) { // overdue checks begin as soon as they delay no node
        nextNs = Math.min(nextNs, waits.dueNs());
      }
    }
    if (nextNs != ConnectivityRound.NEVER) {
      fx.timer(TIMER, Math.max(0, nextNs - fx.nowNs()), new JobEvent.Recheck());
    } else if (armed) {
      fx.cancel(TIMER);
    }
    armed = nextNs != ConnectivityRound.NEVER;
  }
}
