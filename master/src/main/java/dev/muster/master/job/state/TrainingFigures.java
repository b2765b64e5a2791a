package dev.muster.master.job.state;

import dev.muster.planner.GpuCatalog;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.TrainingTime;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.Utilization;
import java.util.HashMap;
import java.util.Map;
import java.util.TreeMap;

/** The figures that workers report about their training. They are only shown to the user. */
public final class TrainingFigures {
  private final Map<NodeId, Double> rates = new HashMap<>(); // only their maximum is read
  private final Map<NodeId, TrainingTime> times = new TreeMap<>(); // in timedGeneration
  private TrainingTime ofEarlierGroups = TrainingTime.NONE;
  private long timedGeneration;
  private double loss = Double.NaN;
  private String unit = "units";
  private long plannedSteps;
  private transient long heardGeneration;
  private transient long heardStep;
  private transient long heardNs;
  private transient Utilization utilization; // null until a rank has reported its rates

  /** Records the heartbeat of a node whose members train in the newest group. */
  public void beat(ToMaster.NodeDigest digest, long nowNs) {
    if (digest.maxStep() > heardStep || digest.generation().number() != heardGeneration) {
      heardStep = digest.maxStep();
      heardGeneration = digest.generation().number();
      heardNs = nowNs;
    }
    loss = digest.loss();
    rates.put(digest.node(), digest.unitsPerSecond());
  }

  /** Returns how long ago a heartbeat first reported this step; 0 if no heartbeat has. */
  long heardAgoNs(long step, long nowNs) {
    return step > 0 && step == heardStep ? nowNs - heardNs : 0;
  }

  /** Records the unit of the workers' rate, such as tokens. */
  public void counts(String name) {
    unit = name;
  }

  /** Records the number of steps that a script plans. */
  public void planned(long steps) {
    plannedSteps = steps;
  }

  /** A share above 1 would show that the count or the GPU is not what it seems. */
  public void worked(ToMaster.WorkRate rate) {
    double flops = known(rate.flopsPerSecond());
    double share = flops / GpuCatalog.peakFlops(rate.gpu()).orElse(Double.NaN);
    utilization =
        new Utilization(known(rate.tokensPerSecond()), flops, share <= 1 ? share : Double.NaN);
  }

  private static double known(double rate) {
    return rate > 0 ? rate : Double.NaN;
  }

  Utilization utilization() {
    return utilization == null && unit.equals("tokens") && unitsPerSecond() > 0
        ? new Utilization(unitsPerSecond(), Double.NaN, Double.NaN)
        : utilization;
  }

  /** Takes a node's training time. It is cumulative, so a lost or repeated report does no harm. */
  public void timed(ToMaster.StepTimes report) {
    long generation = report.generation().number();
    if (generation > timedGeneration) {
      ofEarlierGroups = trainingTime();
      times.clear();
      timedGeneration = generation;
    }
    if (generation == timedGeneration) {
      times.put(report.node(), report.training());
    }
  }

  TrainingTime trainingTime() {
    return ofEarlierGroups.plus(TrainingTime.costliest(times.values()));
  }

  double loss() {
    return loss;
  }

  String unit() {
    return unit;
  }

  double unitsPerSecond() {
    return rates.values().stream().mapToDouble(r -> r).max().orElse(Double.NaN);
  }

  /** Returns the planned number of steps; 0 if no script has reported it. */
  long plannedSteps() {
    return plannedSteps;
  }
}
