package dev.muster.master.job;

import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.Node;
import dev.muster.master.job.state.JobAction;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.Phase;
import dev.muster.master.supply.NodeDemand;
import dev.muster.master.supply.NodeDemand.Absence;
import dev.muster.master.supply.NodeDemand.Stage;
import dev.muster.master.supply.NodeRequests;
import dev.muster.master.supply.SchedulerOrder;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.core.Observation;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.TreeMap;

/**
 * Shows {@link NodeRequests} the nodes of a job, and passes its orders on, one question to the
 * scheduler at a time. The scheduler is asked only after the nodes have changed, and while a
 * request is open.
 */
final class NodeReplacement {
  private static final String TIMER = "scheduler";
  private static final long SOON_NS = 1_000_000_000L;
  private static final long POLL_NS_MIN = 3 * SOON_NS;
  private static final long POLL_NS_MAX = 60 * SOON_NS;

  private final JobView job;
  private final Fleet fleet;
  private final FaultyNodes faults;
  private final List<Observation> notes = new ArrayList<>();
  private NodeRequests requests; // null: the run may not ask for nodes
  private boolean hostsAreDomains;
  private NodeDemand decidedOn;
  private long question;
  private boolean isAsking;
  private long dueNs = Long.MAX_VALUE; // when the timer fires
  private long pollDueNs = Long.MAX_VALUE;
  private long pollNs = POLL_NS_MIN;

  NodeReplacement(JobView job, Fleet fleet, FaultyNodes faults) {
    this.job = job;
    this.fleet = fleet;
    this.faults = faults;
  }

  void ready(JobEvent.SchedulerReady ready, Effects<JobEvent> fx) {
    requests = new NodeRequests(ready.policy(), notes::add);
    hostsAreDomains = ready.hostsAreDomains();
    question = job.incarnation() << 20; // a former leader's answer may still come
    faults.replaceThem();
    changed(fx);
  }

  /** The nodes may have changed. */
  void changed(Effects<JobEvent> fx) {
    if (requests != null) {
      wake(job.ending() ? 0 : SOON_NS, fx);
    }
  }

  private void wake(long afterNs, Effects<JobEvent> fx) {
    if (fx.nowNs() + afterNs < dueNs) {
      dueNs = fx.nowNs() + afterNs;
      fx.timer(TIMER, afterNs, new JobEvent.SchedulerDue());
    }
  }

  void due(Effects<JobEvent> fx) {
    dueNs = Long.MAX_VALUE;
    if (requests == null || isAsking) {
      return;
    }
    if (!demand().equals(decidedOn)) {
      pollNs = POLL_NS_MIN;
      ask(List.of(), fx);
    } else if (fx.nowNs() >= pollDueNs) {
      ask(List.of(), fx);
    } else if (pollDueNs != Long.MAX_VALUE) {
      wake(pollDueNs - fx.nowNs(), fx);
    }
  }

  private void ask(List<SchedulerOrder> orders, Effects<JobEvent> fx) {
    isAsking = true;
    fx.perform(new JobAction.AskScheduler(++question, orders));
  }

  void answered(JobEvent.SchedulerAnswered answer, Effects<JobEvent> fx) {
    if (!isAsking || answer.question() != question) {
      return;
    }
    isAsking = false;
    long nowNs = fx.nowNs();
    requests.ordered(answer.outcomes(), nowNs);
    decidedOn = demand();
    if (answer.listing() == null) {
      requests.unlisted(answer.refusal(), nowNs);
      poll(requests.backingOffNs(nowNs), fx);
    } else if (!answer.outcomes().isEmpty()) {
      poll(POLL_NS_MIN, fx); // an order that has no effect is not repeated at once
    } else {
      decide(answer, fx);
    }
    notes.forEach(fx::note);
    notes.clear();
  }

  private void decide(JobEvent.SchedulerAnswered answer, Effects<JobEvent> fx) {
    var orders = requests.decide(decidedOn, answer.listing(), fx.nowNs());
    faults.makeRoom(requests.inTheWay(), fx);
    pollDueNs = Long.MAX_VALUE;
    if (!orders.isEmpty()) {
      ask(orders, fx);
    } else if (!requests.isSettled()) {
      poll(requests.isUrgent(fx.nowNs()) ? POLL_NS_MIN : pollNs, fx);
      pollNs = Math.min(POLL_NS_MAX, pollNs + pollNs / 2);
    }
  }

  private void poll(long afterNs, Effects<JobEvent> fx) {
    pollDueNs = fx.nowNs() + afterNs;
    wake(afterNs, fx);
  }

  private NodeDemand demand() {
    var sound = new HashSet<String>();
    var idle = new HashSet<String>();
    var faulty = new TreeMap<String, Absence>();
    var gone = new TreeMap<String, Absence>();
    for (var node : fleet.nodes()) {
      var name = node.id.name();
      var fault = faults.of(node);
      fault.ifPresent(reason -> faulty.put(name, new Absence(host(node), reason, false)));
      if (node.lost()) {
        var reason = node.leaves() ? fault.orElse("has left") : "was lost";
        gone.put(name, new Absence(host(node), reason, !node.leaves()));
      } else if (fault.isEmpty() && !node.leaves()) {
        sound.add(name);
        if (!job.group().spans(node.id)) {
          idle.add(name);
        }
      }
    }
    int perNode = job.config().ranksPerAgent();
    int nodesMax = perNode == 0 ? Integer.MAX_VALUE : Math.ceilDiv(job.spec().workers(), perNode);
    return new NodeDemand(stage(), nodesMax, sound, idle, faulty, gone);
  }

  private String host(Node node) {
    return hostsAreDomains && !node.domains().isEmpty() ? node.domains().getLast() : node.id.name();
  }

  private Stage stage() {
    if (job.ending()) {
      return Stage.ENDING;
    }
    if (job.phase() == Phase.TRAINING) {
      return Stage.TRAINING;
    }
    return job.firstGroup() ? Stage.STARTING : Stage.WAITING;
  }
}
