package dev.muster.master.job;

import dev.muster.master.health.DeadHostDetector;
import dev.muster.master.health.NodeHealth;
import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.Node;
import dev.muster.master.job.state.Heartbeats;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.Phase;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import java.util.List;
import java.util.stream.Stream;

/**
 * Has other hosts knock at that of a node whose beat is late: one without power is given up in a
 * second, one that is busy is given its time.
 */
final class HostProbes {
  private static final String KNOCK = "knock";

  /** If more are missing after a master was lost, it is too early to ask others about them. */
  private static final int MISSING = 8;

  private final JobView job;
  private final Fleet fleet;
  private final AgentCommands orders;
  private final Heartbeats heartbeats;
  private final DeadHostDetector witnesses;
  private final NodeLiveness nodes;

  /** At the hosts of one job's nodes. */
  HostProbes(
      JobView job,
      Fleet fleet,
      AgentCommands orders,
      Heartbeats heartbeats,
      DeadHostDetector witnesses,
      NodeLiveness nodes) {
    this.job = job;
    this.fleet = fleet;
    this.orders = orders;
    this.heartbeats = heartbeats;
    this.witnesses = witnesses;
    this.nodes = nodes;
  }

  /** Where a beat is due after {@code beatNs}: one that is only late costs a few packets. */
  static long silenceNs(long beatNs) {
    return beatNs + beatNs / 10;
  }

  void registered(ToMaster.Register register, Effects<JobEvent> fx) {
    if (!register.door().isEmpty()) {
      fx.timer(KNOCK, job.config().beatNs(), new JobEvent.KnockDue());
      if (job.nodesReturn()) {
        askForMissing(fx);
      }
    }
  }

  /** The host of the last master may have had ranks too: a group waits for them. */
  private void askForMissing(Effects<JobEvent> fx) {
    var missing =
        members().filter(node -> !node.linked()).limit(MISSING + 1).map(this::seen).toList();
    if (missing.size() <= MISSING) {
      var here = members().filter(Node::linked).map(this::seen).toList();
      knock(witnesses.ask(missing, here, fx.nowNs()), fx);
    }
  }

  private Stream<Node> members() {
    return fleet.nodes().stream()
        .filter(node -> !node.lost() && !node.door().isEmpty() && job.group().spans(node.id));
  }

  private void knock(List<DeadHostDetector.Question> questions, Effects<JobEvent> fx) {
    for (var question : questions) {
      orders.send(question.witness(), new ToAgent.Knock(question.number(), question.door()), fx);
    }
  }

  void due(Effects<JobEvent> fx) {
    if (job.phase() == Phase.OVER || fleet.nodes().size() < 2) { // until a witness registers
      return;
    }
    var linked = fleet.nodes().stream().filter(Node::usable).map(this::seen).toList();
    var decision = witnesses.decide(linked, fx.nowNs());
    knock(decision.questions(), fx);
    decision
        .againNs()
        .ifPresent(atNs -> fx.timer(KNOCK, atNs - fx.nowNs(), new JobEvent.KnockDue()));
  }

  private DeadHostDetector.Seen seen(Node node) {
    return new DeadHostDetector.Seen(node.id, node.machine(), node.door(), heardNs(node));
  }

  private long heardNs(Node node) {
    return heartbeats
        .health()
        .sighting(node.id)
        .map(NodeHealth.Sighting::lastHeardNs)
        .orElse(node.registeredNs());
  }

  void knocked(ToMaster.Knocked told, Effects<JobEvent> fx) {
    witnesses
        .told(told.number(), told.node(), told.answered())
        .ifPresent(verdict -> {
          var node = fleet.node(verdict.about());
          boolean missing = job.nodesReturn() && !node.linked() && !node.lost();
          if (!verdict.gone()) {
            nodes.answers(node);
          } else if (missing || node.usable() && heardNs(node) <= verdict.askedNs()) {
            nodes.gone(node, verdict.by(), fx.nowNs() - heardNs(node), fx);
          }
        });
  }
}
