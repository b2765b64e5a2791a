package dev.muster.planner;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigException;
import dev.muster.protocol.job.ConfigFile;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * A cluster as {@code muster plan --measure} found it, in a file that people read and change. Its
 * rates are the rates that programs reach.
 *
 * @param elementRate bytes per second that the elementwise operations between a layer's matmuls
 *     read and write
 * @param startSeconds the time that a host takes to launch a layer, forward and backward
 * @param collectiveSeconds the least time that a collective takes
 * @param waiting the factor by which a step slows down when each rank waits for the slowest rank
 */
public record MeasuredCluster(
    ClusterSpec card,
    double elementRate,
    double startSeconds,
    double collectiveSeconds,
    double waiting) {
  private static final double GIB = 1L << 30;
  private static final double GIGA = 1e9;
  private static final double MICROS = 1e6; // of a second

  private static final String ELEMENT_RATE = "element-rate";

  private static final String WAITING = "waiting";
  private static final Set<String> LATER = Set.of(ELEMENT_RATE, WAITING); // older files lack them

  private static final Map<String, String> KEYS = new LinkedHashMap<>();

  static {
    KEYS.put("operations", "matmul GFLOP/s per device");
    KEYS.put("memory", "GiB of memory per device");
    KEYS.put("memory-rate", "memory bandwidth per device, GB/s");
    KEYS.put(ELEMENT_RATE, "memory bandwidth of elementwise operations, GB/s");
    KEYS.put("node-rate", "intra-node bandwidth per device, GB/s");
    KEYS.put("network-rate", "inter-node bandwidth per device, GB/s");
    KEYS.put("per-node", "devices per node");
    KEYS.put("host", "GiB of host memory per node");
    KEYS.put("bus-rate", "bandwidth between a device and host memory, GB/s");
    KEYS.put("start", "minimum microseconds per layer, forward and backward");
    KEYS.put("exchange", "minimum microseconds per collective");
    KEYS.put(WAITING, "slowdown factor from waiting for the slowest device");
  }

  /**
   * Returns this cluster with the elementwise rate at which a layer takes as long as was measured.
   *
   * @param layer a model of one layer
   * @param batch the samples in one pass
   * @param seconds the measured time of the forward and backward pass
   */
  public MeasuredCluster seen(TransformerSpec layer, int batch, double seconds) {
    double without = with(Double.MAX_VALUE).layerSeconds(layer, batch);
    double bytes = (layerSeconds(layer, batch) - without) * elementRate;
    return seconds > without ? with(bytes / (seconds - without)) : this;
  }

  private MeasuredCluster with(double rate) {
    return new MeasuredCluster(card, rate, startSeconds, collectiveSeconds, waiting);
  }

  private double layerSeconds(TransformerSpec layer, int batch) {
    var layout = Layout.of(1, 1, 1, batch, Layout.Recompute.NOTHING);
    return StepTime.of(layer, Cluster.of(1, this), layout, batch)
        .seconds()
        .get(StepTime.Part.COMPUTING);
  }

  /**
   * Returns the share of the rates that is reached: all of it by one rank, and less by several.
   *
   * @param ranks how many ranks end each step together
   */
  public Efficiency efficiency(int ranks) {
    double unhidden = card.processor() ? 1 : 0; // a CPU cannot compute while it starts kernels
    var ofOneRank =
        new Efficiency(
            1,
            elementRate / card.memoryRate(),
            1,
            1,
            1,
            startSeconds,
            0,
            unhidden,
            collectiveSeconds,
            collectiveSeconds,
            startSeconds,
            LayerFactors.NONE,
            Optional.empty());
    return ranks == 1 ? ofOneRank : ofOneRank.slower(waiting);
  }

  /**
   * Returns one node on which so many ranks compute. If the ranks outnumber the cores or GPUs, they
   * take turns, as if each rank had a slower device to itself.
   */
  public Cluster sharedBy(int ranks) {
    double turns = Math.max(1, (double) ranks / card.gpusPerNode());
    var part =
        new ClusterSpec(
            card.gpu(),
            card.operations() / turns,
            (long) (card.memoryBytes() / turns),
            card.memoryRate() / turns,
            card.nodeRate() / turns,
            card.networkRate() / turns,
            Math.max(ranks, card.gpusPerNode()),
            card.hostBytes(),
            card.busRate() / turns,
            card.processor());
    return Cluster.of(
        ranks,
        new MeasuredCluster(
            part, elementRate / turns, startSeconds * turns, collectiveSeconds * turns, waiting));
  }

  /**
   * Parses a cluster description.
   *
   * @param name the file's name, for error messages
   * @throws IllegalArgumentException the text is no cluster description
   */
  public static MeasuredCluster read(String name, String text) {
    try {
      return of(ClusterFile.normalized(ConfigFile.parse(text, name).resolve(), KEYS.keySet()));
    } catch (ConfigException wrong) {
      throw new IllegalArgumentException(
          "%s is not a cluster description as written by muster plan --measure: %s"
              .formatted(name, wrong.getMessage()));
    }
  }

  private static MeasuredCluster of(Config of) {
    for (var key : KEYS.keySet()) {
      boolean older = LATER.contains(key) && !of.hasPath(key);
      if (!older && of.getDouble(key) <= 0) {
        throw new ConfigException.BadValue(key, "must be above 0");
      }
    }
    var card =
        new ClusterSpec(
            of.getString("device"),
            of.getDouble("operations") * GIGA,
            (long) (of.getDouble("memory") * GIB),
            of.getDouble("memory-rate") * GIGA,
            of.getDouble("node-rate") * GIGA,
            of.getDouble("network-rate") * GIGA,
            of.getInt("per-node"),
            (long) (of.getDouble("host") * GIB),
            of.getDouble("bus-rate") * GIGA,
            of.getBoolean("processor"));
    double elements =
        of.hasPath(ELEMENT_RATE) ? of.getDouble(ELEMENT_RATE) * GIGA : card.memoryRate();
    return new MeasuredCluster(
        card,
        elements,
        of.getDouble("start") / MICROS,
        of.getDouble("exchange") / MICROS,
        of.hasPath(WAITING) ? of.getDouble(WAITING) : 1);
  }

  /** Returns the text of the cluster's file. */
  public String text() {
    var values = new HashMap<String, Double>();
    values.put(ELEMENT_RATE, elementRate / GIGA);
    values.put(WAITING, waiting);
    values.putAll(
        Map.of(
            "operations", card.operations() / GIGA,
            "memory", card.memoryBytes() / GIB,
            "memory-rate", card.memoryRate() / GIGA,
            "node-rate", card.nodeRate() / GIGA,
            "network-rate", card.networkRate() / GIGA,
            "per-node", (double) card.gpusPerNode(),
            "host", card.hostBytes() / GIB,
            "bus-rate", card.busRate() / GIGA,
            "start", startSeconds * MICROS,
            "exchange", collectiveSeconds * MICROS));
    var lines =
        KEYS.entrySet().stream()
            .map(key ->
                "%-12s = %-10s # %s\n"
                    .formatted(key.getKey(), number(values.get(key.getKey())), key.getValue()))
            .collect(Collectors.joining());
    return "device       = \"%s\"\nprocessor    = %s\n%s"
        .formatted(card.gpu(), card.processor(), lines);
  }

  private static String number(double value) {
    boolean whole = value == Math.rint(value) && value < 1e9;
    return whole ? "" + (long) value : String.format(Locale.ROOT, "%.4g", value);
  }
}
