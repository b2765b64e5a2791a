package dev.muster.master.console;

import dev.muster.master.jmx.HostRow;
import dev.muster.master.jmx.MasterRow;
import dev.muster.master.jmx.MasterSnapshot;
import dev.muster.protocol.run.Anomaly;
import dev.muster.protocol.run.Condition;
import dev.muster.protocol.run.RunState;
import dev.muster.protocol.run.Utilization;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.function.ToDoubleFunction;
import java.util.stream.Collectors;

/**
 * A figure of {@code /metrics}.
 *
 * @param type as Prometheus calls it: {@code gauge} or {@code counter}
 * @param help a sentence, with the unit
 * @param label the name of the metric's only label; empty for none
 * @param values by the value of the label; values that are not finite are unknown and left out
 */
record Metric(
    String name,
    String type,
    String help,
    String label,
    Function<RunView, Map<String, Double>> values) {

  /** All metrics; docs/reference/metrics.md has a line for each. */
  static final List<Metric> ALL =
      List.of(
          new Metric(
              "muster_info",
              "gauge",
              "Always 1; the label is the version of Muster.",
              "version",
              view -> Map.of(view.version(), 1.0)),
          new Metric(
              "muster_state",
              "gauge",
              "1 for the state of the run, 0 for the others.",
              "state",
              view ->
                  Arrays.stream(RunState.values())
                      .collect(
                          Collectors.toMap(
                              RunState::name,
                              state -> state.name().equals(view.job().state()) ? 1.0 : 0.0))),
          new Metric(
              "muster_condition",
              "gauge",
              "1 for what the run is doing, 0 for the others.",
              "condition",
              view ->
                  Arrays.stream(Condition.values())
                      .collect(
                          Collectors.toMap(
                              Condition::name,
                              each -> each == view.job().standing().condition() ? 1.0 : 0.0))),
          gauge(
              "muster_step_age_seconds",
              "Time since the last step.",
              v -> v.job().standing().stepAgeSeconds()),
          gauge(
              "muster_loss_not_finite_since_step",
              "Step since which the loss is not finite; otherwise 0.",
              v -> v.job().standing().notFiniteSince()),
          gauge(
              "muster_redone_steps",
              "Committed steps that were rolled back, as far as they could be counted.",
              v -> v.job().standing().stepsRedone()),
          gauge(
              "muster_uncounted_restarts",
              "Restarts whose redone steps could not be counted.",
              v -> v.job().standing().uncountedRestarts()),
          gauge("muster_generation", "Generation of the current group.", v -> v.job().generation()),
          gauge("muster_step", "Last committed step.", v -> v.job().step()),
          gauge(
              "muster_planned_steps",
              "Total steps; 0 if only the trainer knows.",
              v -> v.job().totalSteps()),
          gauge(
              "muster_remaining_seconds",
              "Estimated time to the last step.",
              v -> v.job().etaSeconds()),
          gauge("muster_loss", "Last global training loss.", v -> v.job().loss()),
          new Metric(
              "muster_throughput",
              "gauge",
              "Throughput of the whole group per second; the label is the unit.",
              "unit",
              view -> Map.of(view.job().unit(), view.job().unitsPerSecond())),
          gauge(
              "muster_tokens_per_second",
              "Tokens per second of the whole group.",
              v -> of(v, Utilization::tokensPerSecond)),
          gauge(
              "muster_model_flops_per_second",
              "Model FLOPs per second of one GPU.",
              v -> of(v, Utilization::modelFlopsPerSecond)),
          gauge(
              "muster_model_flops_utilization_ratio",
              "Model FLOPs as a share of the GPU's 16-bit peak.",
              v -> of(v, Utilization::modelFlopsUtilization)),
          gauge("muster_workers", "Current world size.", v -> v.job().worldSize()),
          gauge("muster_workers_wanted", "Target world size.", v -> v.job().maxWorldSize()),
          gauge("muster_spares", "Warm spares that are ready.", v -> v.job().spares()),
          new Metric(
              "muster_recoveries_total",
              "counter",
              "Completed recoveries.",
              "",
              view -> Map.of("", (double) view.job().recoveries())),
          gauge(
              "muster_last_recovery_seconds",
              "Time from the last failure to the next step seen, or else the restart.",
              v -> v.job().lastRecoverySeconds()),
          new Metric(
              "muster_losses_total",
              "counter",
              "Workers and nodes lost, by cause: exit, hang, node or start.",
              "cause",
              view -> doubles(view.job().restartsByCause())),
          gauge(
              "muster_user_errors_left",
              "User errors left in the restart budget.",
              v -> v.job().restartsRemaining()),
          new Metric(
              "muster_anomalies_total",
              "counter",
              "Silent failures, skips and reloads, by kind.",
              "kind",
              Metric::anomalies),
          gauge(
              "muster_in_doubt",
              "1 if the trained state may be wrong.",
              v -> v.job().inDoubt().isEmpty() ? 0 : 1),
          gauge(
              "muster_checkpoint_step",
              "Step of the latest checkpoint; 0 before the first.",
              v -> v.job().checkpointStep()),
          gauge(
              "muster_checkpoint_age_seconds",
              "Age of the latest checkpoint.",
              v -> v.job().checkpointAgeSeconds()),
          new Metric(
              "muster_slot_seconds",
              "gauge",
              "Time of all slots by class; a class decreases when steps are rolled back.",
              "class",
              RunView::slotSeconds),
          gauge(
              "muster_goodput_ratio",
              "Productive share of slot time, not counting spares without a GPU.",
              RunView::goodput),
          new Metric(
              "muster_overhead_ratio",
              "gauge",
              "Muster's share of training time: bookkeeping, checks, snapshots.",
              "part",
              Metric::overhead),
          gauge(
              "muster_overhead_budget_ratio",
              "The budget for the sum of those shares.",
              v -> v.job().overhead() == null ? Double.NaN : v.job().overhead().budget()),
          new Metric(
              "muster_master_up",
              "gauge",
              "1 while one of several masters is reachable.",
              "master",
              view ->
                  view.masters().stream()
                      .collect(
                          Collectors.toMap(MasterRow::master, row -> row.reached() ? 1.0 : 0.0))),
          new Metric(
              "muster_node_up",
              "gauge",
              "1 while the node is connected to the master.",
              "node",
              view -> ofNodes(view, node -> node.state().startsWith("U") ? 1 : 0)),
          new Metric(
              "muster_node_beat_age_seconds",
              "gauge",
              "Time since the node's last heartbeat.",
              "node",
              view -> ofNodes(view, node -> node.beatAgeSeconds())),
          new Metric(
              "muster_node_workers",
              "gauge",
              "Workers on the node, spares included.",
              "node",
              view -> ofNodes(view, node -> node.workers())),
          new Metric(
              "muster_node_lease_seconds",
              "gauge",
              "How long the node's ranks may keep training without the master.",
              "node",
              view -> ofHosts(view, HostRow::leaseLeftSeconds)),
          new Metric(
              "muster_node_clock_offset_seconds",
              "gauge",
              "How far the node's clock is ahead of the master's.",
              "node",
              view -> ofHosts(view, HostRow::clockOffsetSeconds)),
          new Metric(
              "muster_node_memory_bytes",
              "gauge",
              "Memory of the node's host.",
              "node",
              view -> ofHosts(view, host -> known(host.memoryBytes()))),
          new Metric(
              "muster_node_free_memory_bytes",
              "gauge",
              "Available memory of the node's host.",
              "node",
              view -> ofHosts(view, host -> known(host.freeBytes()))),
          new Metric(
              "muster_worker_memory_bytes",
              "gauge",
              "Resident memory of a worker, shared pages included.",
              "worker",
              view -> {
                var values = new TreeMap<String, Double>();
                view.hosts().forEach(host -> values.putAll(doubles(host.workerBytes())));
                return values;
              }),
          new Metric(
              "muster_gpu_busy_ratio",
              "gauge",
              "GPU utilization, 0 to 1; the label is NODE/INDEX.",
              "gpu",
              view -> ofGpus(view, HostRow.GpuRow::busyRatio)),
          new Metric(
              "muster_gpu_celsius",
              "gauge",
              "Temperature of a GPU.",
              "gpu",
              view -> ofGpus(view, HostRow.GpuRow::celsius)),
          new Metric(
              "muster_gpu_memory_used_bytes",
              "gauge",
              "GPU memory in use.",
              "gpu",
              view -> ofGpus(view, gpu -> known(gpu.usedBytes()))),
          new Metric(
              "muster_gpu_ecc_errors",
              "gauge",
              "Uncorrected ECC errors of a GPU since its driver was loaded.",
              "gpu",
              view -> ofGpus(view, gpu -> known(gpu.eccErrors()))),
          new Metric(
              "muster_gpu_xid",
              "gauge",
              "Latest Xid error that the GPU's driver logged; 0 if none.",
              "gpu",
              view -> ofGpus(view, HostRow.GpuRow::xid)));

  /** These kinds start at 0, or Prometheus would see no increase at their first anomaly. */
  private static final List<String> ALERTING =
      List.of(
          Anomaly.REPLICAS_DIFFER,
          Anomaly.STEP_SUSPECT,
          Anomaly.DEVICE_WRONG,
          Anomaly.LOSS_SPIKE,
          Anomaly.UPDATE_SKIPPED,
          Anomaly.BATCH_SKIPPED,
          Anomaly.COLLECTIVE_MISMATCH);

  private interface Figure {
    double of(RunView view);
  }

  private interface NodeFigure {
    double of(MasterSnapshot.NodeRow node);
  }

  private interface HostFigure {
    double of(HostRow host);
  }

  private interface GpuFigure {
    double of(HostRow.GpuRow gpu);
  }

  private static Map<String, Double> anomalies(RunView view) {
    var values = doubles(view.job().anomalyCounts());
    ALERTING.forEach(kind -> values.putIfAbsent(kind, 0.0));
    return values;
  }

  private static Map<String, Double> overhead(RunView view) {
    var overhead = view.job().overhead();
    return overhead == null
        ? Map.of()
        : Map.of(
            "bookkeeping",
            overhead.bookkeeping(),
            "checks",
            overhead.checks(),
            "snapshots",
            overhead.snapshots());
  }

  private static double of(RunView view, ToDoubleFunction<Utilization> figure) {
    var utilization = view.job().utilization();
    return utilization == null ? Double.NaN : figure.applyAsDouble(utilization);
  }

  private static double known(long value) {
    return value < 0 ? Double.NaN : value;
  }

  private static Map<String, Double> ofHosts(RunView view, HostFigure figure) {
    var values = new TreeMap<String, Double>();
    view.hosts().forEach(host -> values.put(host.node(), figure.of(host)));
    return values;
  }

  private static Map<String, Double> ofGpus(RunView view, GpuFigure figure) {
    var values = new TreeMap<String, Double>();
    view.hosts()
        .forEach(host ->
            host.gpus()
                .forEach(gpu -> values.put(host.node() + "/" + gpu.index(), figure.of(gpu))));
    return values;
  }

  private static Metric gauge(String name, String help, Figure figure) {
    return new Metric(name, "gauge", help, "", view -> Map.of("", figure.of(view)));
  }

  private static Map<String, Double> doubles(Map<String, Long> counts) {
    var values = new TreeMap<String, Double>();
    counts.forEach((key, count) -> values.put(key, (double) count));
    return values;
  }

  private static Map<String, Double> ofNodes(RunView view, NodeFigure figure) {
    var values = new TreeMap<String, Double>();
    view.nodes().forEach(node -> values.put(node.node(), figure.of(node)));
    return values;
  }
}
