package dev.muster.master.job.state;

import dev.muster.protocol.NodeId;
import dev.muster.protocol.message.ToMaster;
import java.util.HashMap;
import java.util.Map;

/** What workers tell of their training for people alone: nothing is decided by it. */
public final class TrainingFigures {
  private final Map<NodeId, Double> rates = new HashMap<>(); // only their maximum is read
  private double loss = Double.NaN;
  private String unit = "units";
  private long plannedSteps;

  /** Of a node whose members train in the newest group. */
  public void beat(ToMaster.NodeDigest digest) {
    loss = digest.loss();
    rates.put(digest.node(), digest.unitsPerSecond());
  }

  /** What their rate counts, as they name it. */
  public void counts(String name) {
    unit = name;
  }

  /** As a script says. */
  public void planned(long steps) {
    plannedSteps = steps;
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

  /** 0: no script has said it. */
  long plannedSteps() {
    return plannedSteps;
  }
}
