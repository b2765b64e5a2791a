package dev.muster.simulator.calm;

import dev.muster.protocol.Member;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.Message;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster.Milestone;
import dev.muster.simulator.cluster.SimulatedGroup;
import dev.muster.worker.agent.AgentEvent;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;

/**
 * What a calm node does when others fail: it ends its group and enters the next one, with all its
 * workers and nothing of its own. Its answers are computed; its agent is played only when something
 * else happens to the node, and then from the last group on that matters.
 *
 * <pre>
 *   nothing -> ending (told to revoke) -> beginning (told to form) -> done (first step) -> ending ...
 *   beginning -> ending, when that group ends before its first step
 *   any of them -> nothing, when it is settled: {@link Turn#replay} brings the agent up to date
 * </pre>
 */
final class Following {
  private static final int KEPT_GROUPS = 8;
  private static final int MOST_LESSONS = 8;

  private final QuiescentNode node;
  private final CalmAgent agent; // that it spares
  private final Regrouping regrouping;
  private Turn done; // over, or interrupted by the next; null: the agent knows all
  private Turn turn; // null: none is under way
  private final List<Turn> lessons = new ArrayList<>(0); // to be replayed to learn from them

  Following(QuiescentNode node, CalmAgent agent, Regrouping regrouping) {
    this.node = node;
    this.agent = agent;
    this.regrouping = regrouping;
  }

  // ---- orders

  /** Whether this message need not be sent: what comes of it is computed. */
  boolean takes(Message message, long arrivalNs) {
    return switch (message) {
      case ToAgent.Revoke revoke -> takes(revoke, arrivalNs);
      case ToAgent.Form form -> takes(form, arrivalNs);
      default -> false;
    };
  }

  private boolean takes(ToAgent.Revoke order, long arrivalNs) {
    arrive();
    long generation = order.generation().number();
    var group = turn == null ? wholeGroup(generation) : interrupted(generation);
    if (group == null || !agent.knowsPace() && lessons.size() >= MOST_LESSONS) {
      return false;
    }
    var before = turn == null ? done : turn;
    var members = before == null ? group.form().group().on(node.id()) : before.nextMembers();
    var next = new Turn(node, order, arrivalNs, group, members);
    if (!agent.knowsPace() || lessonIsOld(group, members)) {
      learn(before, next);
    }
    node.follow(!unsettled());
    done = before;
    turn = next;
    regrouping.sent(order, turn, arrivalNs);
    return true;
  }

  /** The group of this generation if it trains with all workers of this node; else null. */
  private SimulatedGroup wholeGroup(long generation) {
    if (!node.follows()) {
      return null;
    }
    if (done != null) { // nothing has happened to this node since
      return done.next().generation() == generation ? done.next() : null;
    }
    var group = node.groups().of(generation);
    return group != null && group.passed(Milestone.STEPPED) && node.workers().areWholly(group)
        ? group
        : null;
  }

  /**
   * The group of this generation if it ended while this node was on its way into it, and nothing of
   * that is on the way any more; else null. Its workers have been in that group, so its agent has
   * to know of it until the node has made a step in another one.
   */
  private SimulatedGroup interrupted(long generation) {
    var group = turn.next();
    boolean over = group != null && group.generation() == generation && group.ended() && !busy();
    return over && node.follows() ? group : null;
  }

  private boolean busy() {
    return regrouping.busy(node);
  }

  /**
   * How long a step takes is remembered over generations: what the former group has shown of it is
   * learnt once something happens to this node. One group that has stepped for long enough shows
   * all, and what came before is of no use; of shorter ones none may be left out.
   */
  private void learn(Turn before, Turn next) {
    int members = next.members().size();
    int taught = taughtBy(next.former(), members);
    if (Durations.isEnough(taught, members)) {
      lessons.clear();
      if (before != null) {
        before.learnsNothing();
      }
    }
    if (before != null && (lessons.isEmpty() || lessons.getLast() != before)) {
      lessons.add(before);
    }
    lessons.add(next);
    next.learns(agent.promise(taught, members));
  }

  /** How many durations of the present pace that group has shown, at least. */
  private int taughtBy(SimulatedGroup group, int members) {
    return agent.taughtBy(group, members, !unsettled());
  }

  /** A new one lets groups be forgotten that only this node remembers. */
  private boolean lessonIsOld(SimulatedGroup group, List<Member> members) {
    return !lessons.isEmpty()
        && lessons.getFirst().group().generation() + KEPT_GROUPS < group.generation()
        && Durations.isEnough(taughtBy(group, members.size()), members.size());
  }

  private boolean takes(ToAgent.Form order, long arrivalNs) {
    if (turn == null || turn.begun() || !node.follows()) {
      return false;
    }
    var members = regrouping.members(order, node);
    if (!sameWorkers(members, turn.members()) || regrouping.needState(order, node)) {
      return false;
    }
    turn.begin((ToAgent.Form) regrouping.sent(order, turn, arrivalNs), arrivalNs, members);
    return true;
  }

  private static boolean sameWorkers(List<Member> some, List<Member> others) {
    if (some == others) { // as most often
      return true;
    }
    if (some.size() != others.size()) {
      return false;
    }
    for (int i = 0; i < some.size(); i++) {
      var one = some.get(i);
      var other = others.get(i);
      if (one != other && !one.worker().equals(other.worker())) {
        return false;
      }
    }
    return true;
  }

  // ---- what comes of them

  /** The way into a group ends with its first step. */
  private void arrive() {
    if (turn != null && turn.next() != null && turn.next().passed(Milestone.STEPPED)) {
      done = turn;
      turn = null;
    }
  }

  /** In which its workers are, though the agent may not know yet; only while it is unsettled. */
  SimulatedGroup group() {
    return turn == null ? done.next() : turn.group();
  }

  // ---- back to playing

  /** Whether its agent does not know all that happened. */
  boolean unsettled() {
    return done != null || turn != null;
  }

  /** Brings the agent to this moment; what is still to come will be played. */
  void settle(Effects<AgentEvent> fx) {
    if (!unsettled()) {
      return;
    }
    arrive();
    var missed = missed();
    done = null;
    turn = null;
    lessons.clear();
    agent.endDeferring();
    if (busy()) {
      regrouping.dissolve();
    }
    missed.forEach(one -> one.replay(agent, fx));
  }

  /** What the agent has to be played, in order. */
  private List<Turn> missed() {
    var missed = new ArrayList<>(lessons);
    for (var one : Arrays.asList(done, turn)) {
      if (one != null && !missed.contains(one)) {
        missed.add(one);
      }
    }
    missed.sort(Comparator.comparingLong(Turn::revokedNs));
    return missed;
  }
}
