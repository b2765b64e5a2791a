package dev.muster.planner;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import dev.muster.protocol.job.NearestKey;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.regex.Pattern;

/**
 * The GPUs that the planner knows, by the names that people, schedulers and {@code nvidia-smi} give
 * them. A size or form factor in a name is never ignored: it selects a variant or is refused.
 */
public final class GpuCatalog {
  private static final Config TABLE =
      ConfigFactory.parseResources(GpuCatalog.class, "clusters.conf")
          .resolve()
          .getConfig("clusters");
  private static final List<String> NAMES = TABLE.root().keySet().stream().sorted().toList();

  private static final Pattern COUNT_FIRST =
      Pattern.compile("(?i)(?:(\\d{1,5})\\s*[x×*]\\s*)?(\\d{1,7})(?:\\s*[x×*:]\\s*|\\s+)(.+)");
  private static final Pattern COUNT_LAST = Pattern.compile("(?i)(.+?)\\s*[x×*:=]\\s*(\\d{1,7})");
  private static final Pattern NOISE =
      Pattern.compile("nvidia|geforce|tesla|amd|instinct|rtx|gpus?|hbm\\d?e?|nvl72|oam|[-_:() ]");
  private static final Pattern SIZE = Pattern.compile("(\\d+)(?:gi?b?)?");
  private static final Pattern FORM = Pattern.compile("sxm(?:[2-6](?=\\D|\\d\\d|$))?|pcie|nvl");

  private GpuCatalog() {}

  /**
   * Reads a count and a kind, such as {@code 64xH100}, {@code H100:8} or, for one GPU, {@code T4}.
   *
   * @throws IllegalArgumentException the text cannot be read, or the kind is unknown
   */
  static SpecCatalog.Gpus gpus(String typed) {
    var text = typed.strip();
    var first = COUNT_FIRST.matcher(text);
    var last = COUNT_LAST.matcher(text);
    if (find(text).isPresent()) {
      return gpus(1, text, typed);
    }
    if (last.matches() && (!first.matches() || find(last.group(1)).isPresent())) {
      return gpus(Long.parseLong(last.group(2)), last.group(1), typed);
    }
    if (first.matches()) {
      long nodes = first.group(1) == null ? 1 : Long.parseLong(first.group(1));
      var all = gpus(nodes * Long.parseLong(first.group(2)), first.group(3), typed);
      return nodes == 1
          ? all
          : new SpecCatalog.Gpus(all.number(), all.kind().with(Integer.parseInt(first.group(2))));
    }
    return gpus(text.matches("(?i)[\\d\\s.x+-]*|[\\d.+-]+x.*") ? 0 : 1, text, typed);
  }

  private static SpecCatalog.Gpus gpus(long count, String kind, String typed) {
    if (count < 1 || count > Integer.MAX_VALUE) {
      throw new IllegalArgumentException("expected NUMBERxKIND, such as 64xH100: " + typed);
    }
    var name = find(kind).orElseThrow(() -> new IllegalArgumentException(unknown(kind)));
    var row = TABLE.getConfig(name);
    return new SpecCatalog.Gpus(
        (int) count,
        new ClusterSpec(
            name,
            row.getDouble("operations") * 1e9,
            (long) (row.getDouble("memory") * (1L << 30)),
            row.getDouble("memory-rate") * 1e9,
            row.getDouble("node-rate") * 1e9,
            row.getDouble("network-rate") * 1e9,
            row.getInt("per-node"),
            row.getLong("host") << 30,
            row.getDouble("bus-rate") * 1e9,
            false));
  }

  /** Returns whether this GPU is known to have no matmuls in {@code bf16} or {@code fp8}. */
  public static boolean lacks(ClusterSpec gpu, String format) {
    return find(gpu.gpu())
        .map(name -> !TABLE.getConfig(name).getStringList("formats").contains(format))
        .orElse(false);
  }

  /** Returns the FLOP/s of dense 16-bit matmuls, by the name that a GPU's driver gives it. */
  public static Optional<Double> peakFlops(String name) {
    return find(name).map(known -> TABLE.getConfig(known).getDouble("operations") * 1e9);
  }

  private static Optional<String> find(String kind) {
    var text = plain(kind);
    return NAMES.stream()
        .filter(name ->
            isAlias(kind, name)
                || text.startsWith(family(name))
                    && describes(text.substring(family(name).length()), name))
        .min(
            Comparator.comparing((String name) -> name.endsWith("-NVL"))
                .thenComparingInt(String::length));
  }

  private static boolean isAlias(String kind, String name) {
    var row = TABLE.getConfig(name);
    return row.hasPath("alias") && kind.matches("(?i)(NVIDIA )?" + row.getString("alias"));
  }

  /** Whether all that follows the family, such as {@code sxm440gb}, is true of this variant. */
  private static boolean describes(String details, String name) {
    var row = TABLE.getConfig(name);
    var form = FORM.matcher(details);
    if (form.find()) {
      boolean pcie = row.hasPath("pcie");
      boolean same =
          switch (form.group()) {
            case "pcie" -> pcie;
            case "nvl" -> name.endsWith("-NVL");
            default -> !pcie;
          };
      if (!same) {
        return false;
      }
    }
    var sizeText = form.replaceFirst("");
    var size = SIZE.matcher(sizeText);
    int sold = row.getInt(row.hasPath("sold") ? "sold" : "memory");
    boolean plural = sizeText.equals("s") && name.endsWith("00") && !name.startsWith("V");
    return sizeText.isEmpty() || plural || size.matches() && size.group(1).equals("" + sold);
  }

  private static String plain(String kind) {
    return NOISE.matcher(kind.toLowerCase(Locale.ROOT)).replaceAll("");
  }

  private static String family(String name) {
    return plain(name.split("-")[0]);
  }

  /**
   * Suggests only close names: the variants of the same family, or a name that is one typo away.
   */
  private static String unknown(String kind) {
    var text = plain(kind);
    var near =
        NAMES.stream().filter(name -> text.matches(family(name) + "(\\D.*|\\d\\d+g.*)")).toList();
    if (near.isEmpty()) {
      near =
          NAMES.stream()
              .filter(name -> text.length() > 2 && NearestKey.misspelt(text, plain(name)))
              .filter(name -> text.charAt(0) == plain(name).charAt(0))
              .toList();
    }
    return ("%s is not a known GPU%s Known are %s. For another, run muster plan --measure on it"
            + " and use --cluster")
        .formatted(
            kind,
            near.isEmpty() ? "." : ": did you mean " + String.join(" or ", near) + "?",
            String.join(", ", NAMES));
  }
}
