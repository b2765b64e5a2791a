package dev.muster.worker.agent;

import dev.muster.protocol.Member;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.message.ToMaster.RankTime;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;

/**
 * Tells the master what is for people alone: how many steps there are to be, and every few seconds
 * what the steps of this node's members went on, of those that say so. One rank that is slow makes
 * all others wait: it takes all of them to see which.
 */
final class TimesDuty {
  private static final long EVERY_NS = 10_000_000_000L;

  private final NodeId node;
  private final MasterLink link;
  private final Map<WorkerId, Reading> before = new HashMap<>(); // when it was last told
  private long generation;
  private OverheadMeter overhead = new OverheadMeter(0);
  private long toldNs;
  private long planned; // steps in all; 0: no script has said it

  TimesDuty(NodeId node, MasterLink link) {
    this.node = node;
    this.link = link;
  }

  /** As a script says. */
  void planned(long steps, Effects<AgentEvent> fx) {
    planned = steps;
    repeatPlanned(fx);
  }

  /** Another master may not have heard it. */
  void repeatPlanned(Effects<AgentEvent> fx) {
    if (planned > 0) {
      link.tell(new ToMaster.StepsPlanned(node, planned), fx);
    }
  }

  /** Looked at for a beat. */
  void looked(LocalGroup group, List<Reading> readings, Effects<AgentEvent> fx) {
    if (group.generation().number() != generation) {
      generation = group.generation().number();
      overhead = new OverheadMeter(generation);
      begin(readings, fx);
    }
    overhead.read(readings, fx.nowNs());
    if (fx.nowNs() - toldNs >= EVERY_NS) {
      var times = times(group, readings);
      var training = overhead.costliest();
      if (!times.isEmpty() || training.elapsedNs() > 0) {
        link.tell(new ToMaster.StepTimes(node, group.generation(), times, training), fx);
      }
      begin(readings, fx);
    }
  }

  private void begin(List<Reading> readings, Effects<AgentEvent> fx) {
    toldNs = fx.nowNs();
    before.clear();
    readings.forEach(reading -> before.put(reading.worker(), reading));
  }

  private List<RankTime> times(LocalGroup group, List<Reading> readings) {
    var times = new ArrayList<RankTime>();
    for (var now : readings) {
      var then = before.get(now.worker());
      var rank = group.member(now.worker()).map(Member::rank);
      if (rank.isPresent() && then != null && steps(then, now) > 0 && tells(now)) {
        times.add(new RankTime(rank.get(), steps(then, now), spent(then, now)));
      }
    }
    return times;
  }

  private long steps(Reading then, Reading now) {
    boolean same = then.generation() == generation && now.generation() == generation;
    return same ? now.appliedStep() - then.appliedStep() : 0;
  }

  private static boolean tells(Reading reading) {
    return reading.spentNs().stream().anyMatch(ns -> ns > 0);
  }

  private static List<Long> spent(Reading then, Reading now) {
    return IntStream.range(0, now.spentNs().size())
        .mapToObj(i -> now.spentNs().get(i) - then.spentNs().get(i))
        .toList();
  }
}
