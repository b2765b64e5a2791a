package dev.muster.master.job.group;

import dev.muster.master.job.fleet.Worker;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.Recoveries;
import dev.muster.planner.run.WorldSizeAfterFailure;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.OptionalLong;
import java.util.TreeMap;

/**
 * Decides what the survivors do until the lost workers are replaced: wait, or train with fewer
 * ranks, whichever makes more steps. So a group may change twice for one loss; near the end of a
 * job the second change costs more than it gains.
 */
final class ShrinkOrWait {
  private static final double SECOND = 1e9;

  private final JobView job;
  private final LayoutChoice layouts;
  private final Recoveries recoveries;
  private final StepTimeByWorldSize tempo;
  private final Mean starts = new Mean(); // seconds from a launch to readiness
  private final Mean absences = new Mean(); // seconds until a lost node returned
  private final TreeMap<NodeId, Long> away = new TreeMap<>(); // when each node was lost
  private Generation weighed = Generation.NONE; // the ended group whose choice was logged
  private int chosen; // ranks; 0: to wait
  private Generation small = Generation.NONE; // the group for which growth does not pay

  ShrinkOrWait(JobView job, LayoutChoice layouts, Recoveries recoveries) {
    this.job = job;
    this.layouts = layouts;
    this.recoveries = recoveries;
    this.tempo = new StepTimeByWorldSize(job, layouts.any());
  }

  /**
   * The choice for the workers that are present.
   *
   * @param waitNs how long the workers wait; 0: they train
   * @param ranks how many ranks train
   */
  record Way(long waitNs, int ranks) {}

  private static final class Mean {
    private double sum;
    private long count;

    void add(double value) {
      sum += value;
      count++;
    }

    double or(double unknown) {
      return count == 0 ? unknown : sum / count;
    }
  }

  /** Whether this class decides; otherwise the job waits for as long as workers are starting. */
  boolean decides() {
    return job.config().trainsMeanwhile() && !job.firstGroup() && tempo.known();
  }

  void begins(long nowNs) {
    tempo.begins(nowNs);
    layouts.trains();
  }

  void ends(long nowNs) {
    tempo.look(nowNs);
  }

  /** Returns how long the last group would take for these steps; empty: no step has been timed. */
  OptionalLong redoNs(long steps) {
    if (steps == 0) {
      return OptionalLong.of(0);
    }
    return tempo.known()
        ? OptionalLong.of((long) (steps * tempo.stepNs(job.group().worldSize())))
        : OptionalLong.empty();
  }

  void ready(Worker worker) {
    starts.add((worker.readyNs() - worker.launchedNs()) / SECOND);
  }

  void lost(NodeId node, long nowNs) {
    away.putIfAbsent(node, nowNs);
  }

  void back(NodeId node, long nowNs) {
    var since = away.remove(node);
    if (since != null) {
      absences.add((nowNs - since) / SECOND);
    }
  }

  /**
   * Returns the choice that makes the most steps in the next hour.
   *
   * @param sizes the world sizes that could form now, all smaller than wanted
   * @param starting how many workers were launched and are not ready yet
   */
  Way best(List<Integer> sizes, int starting, Effects<JobEvent> fx) {
    double replaced = replacedSeconds(starting, fx.nowNs());
    var loss =
        new WorldSizeAfterFailure(
            job.spec().workers(),
            Collections.max(sizes),
            sizes::contains,
            ranks -> 3600 * SECOND / tempo.stepNs(ranks),
            recoveries.regroupNs() / SECOND,
            replaced);
    int ranks = loss.ways().getFirst().ranks();
    if (!job.isNewest(weighed) || ranks != chosen) {
      weighed = job.group().generation();
      chosen = ranks;
      fx.note("loss.weighed", text(replaced) + loss.words(layouts::words));
    }
    return new Way(ranks == 0 ? (long) (replaced * SECOND) : 0, ranks);
  }

  private String text(double replaced) {
    return Double.isInfinite(replaced)
        ? "no replacements are expected for the lost workers: "
        : String.format(Locale.ROOT, "lost workers are replaced in about %.1f s: ", replaced);
  }

  /** A replacement that is overdue is expected to take as long again. */
  private double replacedSeconds(int starting, long nowNs) {
    double usual =
        starting > 0
            ? starts.or(0)
            : away.isEmpty() ? Double.POSITIVE_INFINITY : absences.or(Double.POSITIVE_INFINITY);
    double waited = (nowNs - job.gatheringSinceNs()) / SECOND;
    return waited < usual ? usual - waited : waited;
  }

  /** Whether the steps that are left are worth the change to a larger group. */
  boolean growthPays(int workers, Effects<JobEvent> fx) {
    if (!decides() || job.spec().openEnded()) {
      return true;
    }
    tempo.look(fx.nowNs());
    int now = job.group().worldSize();
    long steps = job.spec().steps() - job.committedStep();
    double savedNs = steps * tempo.stepNs(now) * (1 - (double) now / workers);
    boolean pays = savedNs > recoveries.regroupNs();
    if (!pays && !job.isNewest(small)) {
      small = job.group().generation();
      fx.note(
          "group.stays",
          String.format(
              Locale.ROOT,
              "%d workers run the last %d steps: a change to %d would save %.1f s and cost %.1f",
              now,
              steps,
              workers,
              savedNs / SECOND,
              recoveries.regroupNs() / SECOND));
    }
    return pays;
  }
}
