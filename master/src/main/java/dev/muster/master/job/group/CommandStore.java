package dev.muster.master.job.group;

import dev.muster.master.budget.Failure;
import dev.muster.master.budget.FailureKind;
import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.Phase;
import dev.muster.master.job.state.StatusLine;
import dev.muster.protocol.Exit;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.JobDetail.Doing;
import java.util.List;
import java.util.TreeMap;
import java.util.stream.Collectors;

/**
 * The store at which the processes of stand-ins meet: each generation has one of its own, served by
 * the agent on the node of rank 0, so that no rank of a former one is taken for one of this.
 */
final class CommandStore {
  /** Opening a port takes a millisecond; agents may be busy. */
  static final long OPEN_NS = 10_000_000_000L;

  private static final long RETRY_NS = 1_000_000_000L;
  private static final int DOUBLINGS_MAX = 5;
  private static final String TIMER = "store";

  private final JobView job;
  private final Fleet fleet;
  private final AgentCommands orders;
  private final StatusLine status;
  private int failures; // since one was open
  private long nextNs;
  private int starts; // how many groups have started their processes

  CommandStore(JobView job, Fleet fleet, AgentCommands orders, StatusLine status) {
    this.job = job;
    this.fleet = fleet;
    this.orders = orders;
    this.status = status;
  }

  /**
   * A script must not take the first start under masters with an empty journal for its first of
   * all.
   */
  void countFormerStarts() {
    if (starts == 0 && job.nodesReturn()) {
      starts = (int) job.highest().number();
    }
  }

  /** Takes the meeting of an adopted group; null if its members are no stand-ins. */
  void adopt(ToAgent.Meeting meeting) {
    starts = meeting == null ? 0 : meeting.restarts() + 1;
  }

  ToAgent.Meeting nextMeeting(String endpoint) {
    failures = 0;
    return new ToAgent.Meeting(starts++, endpoint);
  }

  /** Whether an agent serves it; otherwise rank 0 does. */
  boolean wanted() {
    return job.hasStandIns() && job.spec().worker().store() == JobSpec.Store.AGENT;
  }

  /** Returns whether the next try has to wait; {@link JobEvent.Recheck} follows then. */
  boolean backsOff(Effects<JobEvent> fx) {
    boolean waits = failures > 0 && fx.nowNs() < nextNs;
    if (waits) {
      fx.timer(TIMER, nextNs - fx.nowNs(), new JobEvent.Recheck());
    }
    return waits;
  }

  void open(Effects<JobEvent> fx) {
    var generation = job.group().generation();
    status.says(
        Doing.REGROUPING, "node " + node() + " opens the store of generation " + generation, fx);
    orders.send(
        node(), new ToAgent.OpenStore(generation, job.group().worldSize(), otherHosts()), fx);
    fx.timer(TIMER, OPEN_NS, new JobEvent.Overdue(generation, JobEvent.Wait.STORE));
  }

  private NodeId node() {
    return job.group().members().getFirst().worker().node();
  }

  /** Where rank 0 is to serve it, at a port that all agents compute; empty: all ranks are there. */
  String ofRankZero() {
    var bulk = fleet.node(node()).bulk();
    return otherHosts().isEmpty() || bulk.isEmpty()
        ? ""
        : bulk.substring(0, bulk.lastIndexOf(':')) + ":0";
  }

  private List<String> otherHosts() {
    return job.group().nodes().stream()
        .filter(other -> !other.equals(node()))
        .map(other -> fleet.node(other).bulk())
        .filter(bulk -> !bulk.isEmpty())
        .map(bulk -> bulk.substring(0, bulk.lastIndexOf(':')))
        .distinct()
        .sorted()
        .toList();
  }

  /** Whether it is what is waited for; a store that nobody waits for any more is closed. */
  boolean expected(ToMaster.StoreOpened opened, Effects<JobEvent> fx) {
    boolean current = opening(opened.generation());
    if (current) {
      fx.cancel(TIMER);
    } else if (opened.problem().isEmpty() && !serves(opened.generation())) {
      orders.send(opened.node(), new ToAgent.CloseStore(opened.generation()), fx);
    }
    return current;
  }

  boolean opening(Generation generation) {
    return job.phase() == Phase.ORDERED && generation.equals(job.group().generation());
  }

  private boolean serves(Generation generation) {
    return job.grouped() && generation.equals(job.group().generation());
  }

  /** Returns the failure of a store that has not been opened, which is charged to rank 0. */
  Failure failure() {
    var group = job.group();
    return new Failure(
        group.worker(0), 0, group.generation(), -1, FailureKind.INFRASTRUCTURE, Exit.FENCED, "");
  }

  /** What happened and what to do; the next try waits, longer each time. */
  String failed(String problem, long nowNs) {
    nextNs = nowNs + (RETRY_NS << Math.min(failures, DOUBLINGS_MAX));
    failures++;
    return ("generation %s cannot begin: node %s did not open the store at which its %d ranks meet:"
            + " %s; retrying in a new generation; if this persists, let rank 0 serve the store:"
            + " --store trainer")
        .formatted(job.group().generation(), node(), job.group().worldSize(), problem);
  }

  /** Its ranks are gone, or nobody hears of them. */
  void close(Effects<JobEvent> fx) {
    fx.cancel(TIMER);
    if (wanted() && !job.group().isEmpty() && fleet.node(node()).usable()) {
      orders.send(node(), new ToAgent.CloseStore(job.group().generation()), fx);
    }
  }

  void missing(ToMaster.RanksMissing told, Effects<JobEvent> fx) {
    if (serves(told.generation())) {
      fx.note("ranks.missing", text(told));
    }
  }

  private String text(ToMaster.RanksMissing told) {
    String who =
        told.missing().isEmpty() ? "the missing ranks are unknown" : "missing " + byNode(told);
    String waiting = told.waiting().isEmpty() ? "" : "; connections wait: " + told.waiting();
    return "generation %s: %d of %d ranks joined, %s, %d s%s"
        .formatted(
            told.generation(),
            told.joined(),
            job.group().worldSize(),
            who,
            told.sinceNs() / 1_000_000_000L,
            waiting);
  }

  private String byNode(ToMaster.RanksMissing told) {
    var members = job.group().members();
    var ranks =
        told.missing().stream()
            .filter(rank -> rank >= 0 && rank < members.size())
            .collect(
                Collectors.groupingBy(
                    rank -> members.get(rank).worker().node().name(),
                    TreeMap::new,
                    Collectors.mapping(String::valueOf, Collectors.joining(", "))));
    return ranks.entrySet().stream()
        .map(e -> e.getValue() + " (node " + e.getKey() + ")")
        .collect(Collectors.joining(", "));
  }
}
