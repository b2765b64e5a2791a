package dev.muster.planner;

/**
 * What failures to expect of a cluster, and what they cost a layout. A job that loses a GPU rolls
 * back to its newest snapshot in host memory.
 *
 * @param apartSeconds between two failures of the job
 * @param backSeconds from a failure until training resumes
 * @param savedSeconds between two snapshots
 * @param trains share of the time spent on steps that are not rolled back
 * @param spares nodes that bring more steps than they would in another job
 */
public record FailureForecast(
    double apartSeconds, double backSeconds, double savedSeconds, double trains, int spares) {
  /**
   * The failure rate of a GPU with its share of the node: 419 failures of a job on 16,384 GPUs in
   * 54 days ("The Llama 3 herd of models", 2024).
   */
  public static final double FAILURES_PER_GPU_DAY = 419 / 54.0 / 16_384;

  private static final double DAY = 86_400;
  private static final double REPAIR = DAY;

  /** Seconds until a lost host is noticed: a cautious bound, see docs/reference/failures.md. */
  private static final double NOTICED = 2.4;

  /** Groups of more than 10,000 GPUs take up to 30 s to connect (MegaScale, 2024). */
  private static final double CONNECTED = 3e-3;

  /**
   * For one layout.
   *
   * @param perGpuDay failures of one in a day
   */
  public static FailureForecast of(ClusterSpec cluster, Search.Choice choice, double perGpuDay) {
    var layout = choice.layout();
    double states = choice.memory().states() + choice.memory().host() / cluster.gpusPerNode();
    double rate = layout.gpus() * perGpuDay / DAY;
    double back = NOTICED + CONNECTED * layout.gpus() + states / cluster.networkRate();
    double nodes = (double) layout.gpus() / cluster.gpusPerNode();
    double stall = choice.memory().states() / cluster.busRate();
    var saving = new Renewal(rate, back, 0, stall);
    var best = saving.every(Math.max(saving.young(), choice.time().total()));
    return new FailureForecast(
        1 / rate,
        back,
        best.interval(),
        best.effectiveTime(),
        spares(rate * REPAIR, nodes / layout.data(), nodes));
  }

  /**
   * Nodes in repair are Poisson-distributed.
   *
   * @param broken in the mean
   * @param stopped nodes that make no steps when one is missing: those of a whole copy
   */
  private static int spares(double broken, double stopped, double nodes) {
    double logOfExactly = -broken; // the chance itself is too small for a double with hundreds
    double more = 1 - Math.exp(logOfExactly);
    int spares = 0;
    while (more * stopped > 1 && spares < nodes) {
      logOfExactly += Math.log(broken / ++spares);
      more -= Math.exp(logOfExactly);
    }
    return spares;
  }
}
