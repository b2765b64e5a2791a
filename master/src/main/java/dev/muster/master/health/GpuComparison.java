package dev.muster.master.health;

import dev.muster.protocol.message.ToMaster.GpuTime;
import dev.muster.protocol.message.ToMaster.GpusChecked;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;

/** Compares each node's check of its GPUs with the checks of the same GPU model on all nodes. */
public final class GpuComparison {
  /** Sound GPUs of one model differ by about a tenth. */
  private static final double SLOW_MATMUL = 1.25;

  private static final double SLOW_ALL_REDUCE = 3;

  /** The check's 128 MiB take about 0.5 ms over NVLink, and at least 4 ms over PCIe 5. */
  private static final long QUICK_ALL_REDUCE_NS = 2_000_000;

  private final Map<String, Long> matmulNs = new HashMap<>(); // by model; looked up, never iterated
  private final Map<String, Long> allReduceNs = new HashMap<>(); // by model and number

  /** Takes the newest check of each node. */
  public GpuComparison(Collection<GpusChecked> checks) {
    var gpus = checks.stream().flatMap(check -> check.gpus().stream());
    gpus.collect(Collectors.groupingBy(GpuTime::model))
        .forEach((model, all) ->
            matmulNs.put(model, fast(all.stream().map(GpuTime::matmulNs).toList())));
    checks.stream()
        .filter(check -> check.allReduceNs() > 0)
        .collect(Collectors.groupingBy(GpuComparison::kind))
        .forEach((kind, all) ->
            allReduceNs.put(kind, fast(all.stream().map(GpusChecked::allReduceNs).toList())));
  }

  private static String kind(GpusChecked check) {
    return check.gpus().size() + " " + check.gpus().getFirst().model();
  }

  /** Returns the lower quartile, which stays fast even if half of the GPUs are slow. */
  private static long fast(List<Long> times) {
    return times.stream().sorted().skip(times.size() / 4).findFirst().orElseThrow();
  }

  /** Returns a clause that follows the node's name; empty if its GPUs are like the others. */
  public Optional<String> verdictOn(GpusChecked check) {
    for (var gpu : check.gpus()) {
      long fastNs = matmulNs.get(gpu.model());
      if (!gpu.right()) {
        return Optional.of("has a faulty GPU: a matmul on %s is wrong".formatted(name(gpu)));
      }
      if (gpu.matmulNs() > SLOW_MATMUL * fastNs) {
        return Optional.of(
            "has a slow GPU: a matmul on " + name(gpu) + takes(gpu.matmulNs(), fastNs));
      }
    }
    long ns = check.allReduceNs();
    long fastNs = ns == 0 ? 0 : allReduceNs.get(kind(check));
    return ns > Math.max(QUICK_ALL_REDUCE_NS, SLOW_ALL_REDUCE * fastNs)
        ? Optional.of("has slow links: an all-reduce between its GPUs" + takes(ns, fastNs))
        : Optional.empty();
  }

  private static String name(GpuTime gpu) {
    return "GPU %d (%s)".formatted(gpu.index(), gpu.uuid().isEmpty() ? gpu.model() : gpu.uuid());
  }

  private static String takes(long ns, long fastNs) {
    return String.format(
        Locale.ROOT, " takes %.2f ms, and %.2f ms elsewhere", ns / 1e6, fastNs / 1e6);
  }
}
