package dev.muster.master.job.state;

import dev.muster.master.job.fleet.RollCall;
import dev.muster.protocol.Generation;
import dev.muster.protocol.Group;
import dev.muster.protocol.Median;
import dev.muster.protocol.Member;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.local.Activity;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.message.ToMaster.RankTime;
import java.util.Comparator;
import java.util.EnumSet;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;

/**
 * Names the rank that all others wait for. Ranks that train together make as many steps, so a slow
 * one shows only in what its steps go on: it computes while the others wait.
 */
public final class Stragglers {
  /** So many times the own time of the others, a steady difference that pays a look. */
  private static final double SLOW = 1.5;

  /** One time may be a checkpoint, an evaluation or another program. */
  private static final int TIMES_IN_A_ROW = 2;

  /** Reports, which come every ten seconds. */
  private static final int LASTING = 4;

  private final TreeMap<Integer, RankTime> told = new TreeMap<>(); // since the last judgement
  private final Set<Integer> named = new HashSet<>(); // in this generation
  private Map<Integer, RankTime> newest = Map.of(); // of all ranks
  private RollCall nodes;
  private Generation generation = Generation.NONE;
  private int suspect = -1;
  private int suspicions;

  /** What the steps of a node's ranks went on; of another group than the newest it says nothing. */
  public void told(ToMaster.StepTimes times, Group group, Effects<JobEvent> fx) {
    if (times.ranks().isEmpty() || !times.generation().equals(group.generation())) {
      return;
    }
    if (!times.generation().equals(generation)) {
      generation = times.generation();
      named.clear();
      newest = Map.of();
      begin(group);
      suspicions = 0;
    }
    times.ranks().forEach(rank -> told.put(rank.rank(), rank));
    nodes.add(times.node());
    if (nodes.complete()) {
      newest = Map.copyOf(told);
      judge(group, fx);
      begin(group);
    }
  }

  private void begin(Group group) {
    nodes = new RollCall(group);
    told.clear();
  }

  private void judge(Group group, Effects<JobEvent> fx) {
    var slow = slowest(List.copyOf(told.values()));
    suspicions = slow != null && slow.rank() == suspect ? suspicions + 1 : 1;
    suspect = slow == null ? -1 : slow.rank();
    if (slow != null && suspicions >= TIMES_IN_A_ROW && named.add(suspect)) {
      fx.note("rank.slow", text(slow, group));
    }
  }

  /** Returns the rank that has been slow for so long that its node should be replaced. */
  public Optional<Member> lasting(Group group) {
    boolean lasts = suspect >= 0 && suspicions >= LASTING && generation.equals(group.generation());
    return lasts ? Optional.of(group.members().get(suspect)) : Optional.empty();
  }

  /** What a step of this rank went on, in ms by activity; empty where nobody says so. */
  Map<String, Double> stepMs(int rank) {
    var time = newest.get(rank);
    if (time == null) {
      return Map.of();
    }
    var spent = new TreeMap<String, Double>();
    for (var activity : Activity.values()) {
      double ms = activity.ordinal() < time.spentNs().size() ? ofStepNs(time, activity) / 1e6 : 0;
      if (ms > 0) {
        spent.put(activity.word(), ms);
      }
    }
    return spent;
  }

  /** Null: none is slow. */
  static RankTime slowest(List<RankTime> ranks) {
    if (ranks.size() < 2) {
      return null;
    }
    var slowest = ranks.stream().max(Comparator.comparingDouble(Stragglers::ownNs)).orElseThrow();
    return ownNs(slowest) > SLOW * ownNs(middle(ranks, slowest)) ? slowest : null;
  }

  /** The one in the middle of the others. */
  private static RankTime middle(List<RankTime> ranks, RankTime slowest) {
    var others = ranks.stream().filter(rank -> rank != slowest).toList();
    return Median.upper(others, Comparator.comparingDouble(Stragglers::ownNs));
  }

  /** Of a step, without waiting for others. */
  private static double ownNs(RankTime rank) {
    long allNs = rank.spentNs().stream().mapToLong(ns -> ns).sum();
    return (allNs - rank.spentNs().get(Activity.WAIT.ordinal())) / (double) rank.steps();
  }

  private static double ofStepNs(RankTime rank, Activity activity) {
    return rank.spentNs().get(activity.ordinal()) / (double) rank.steps();
  }

  private String text(RankTime slow, Group group) {
    var middle = middle(List.copyOf(told.values()), slow);
    var most =
        EnumSet.complementOf(EnumSet.of(Activity.WAIT)).stream()
            .max(Comparator.comparingDouble(a -> ofStepNs(slow, a) - ofStepNs(middle, a)))
            .orElseThrow();
    return ("rank %d (worker %s) is slow: it works %.0f ms per step, while the other ranks"
            + " work %.0f ms and then wait for it; the largest gap is in %s (%.0f ms, others %.0f)")
        .formatted(
            slow.rank(),
            group.members().get(slow.rank()).worker(),
            ownNs(slow) / 1e6,
            ownNs(middle) / 1e6,
            most.word(),
            ofStepNs(slow, most) / 1e6,
            ofStepNs(middle, most) / 1e6);
  }
}
