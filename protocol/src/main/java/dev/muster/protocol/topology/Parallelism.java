package dev.muster.protocol.topology;

import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.regex.Pattern;

/**
 * What the ranks along an axis divide among themselves, as the axis's name tells. Case, {@code -}
 * and {@code _} do not matter, and neither do the words that frameworks add: {@code TP}, {@code
 * tp_size}, {@code tensor_parallel_degree} and {@code tensor-model-parallel-size} all mean {@link
 * #TENSOR}.
 *
 * <p>The constants are ordered by how much their ranks exchange in a step, the most first.
 */
public enum Parallelism {
  /** Each matrix. */
  TENSOR("tp", "tensor", "model", "mp", "autotp"),
  /** Each sequence. */
  CONTEXT("cp", "context", "sp", "sequence", "seq"),
  /** The experts of a layer, and the samples. */
  EXPERT("ep", "expert", "experts"),
  /** The training state, and the samples, as in FSDP. */
  SHARD("dp_shard", "shard", "fsdp", "zero", "data_shard"),
  /** A name of the user's own. Its ranks take different samples. */
  UNKNOWN,
  /** The samples only. */
  DATA("dp", "data", "replicate", "dp_replicate", "data_replicate", "replica", "ddp", "moe_dp"),
  /** The layers. */
  PIPELINE("pp", "pipe", "pipeline", "stage", "stages");

  private static final Pattern ADDED =
      Pattern.compile("^num|(?<=.)model(?=parallel)|parallel(ism)?|(size|degree)$");
  private static final List<String> ENDINGS =
      List.of("", "size", "parallel", "parallelsize", "paralleldegree", "modelparallelsize");

  /** Names this long may have two typos; in a shorter name, two make another word. */
  private static final int LONG_NAME = 8;

  private final List<String> names;
  private final List<String> stems;

  Parallelism(String... names) {
    this.names = List.of(names);
    this.stems = this.names.stream().map(Parallelism::letters).toList();
  }

  /** Returns what an axis of this name means. */
  public static Parallelism of(String axis) {
    var stem = ADDED.matcher(letters(axis)).replaceAll("");
    for (var kind : values()) {
      if (kind.stems.contains(stem)) {
        return kind;
      }
    }
    return UNKNOWN;
  }

  /** Returns the usual name of such an axis, such as {@code tp}. */
  String shortName() {
    return names.getFirst();
  }

  /** Returns whether the ranks along such an axis use the same samples. */
  public boolean sharesSamples() {
    return this == TENSOR || this == CONTEXT || this == PIPELINE;
  }

  /** Returns whether more ranks along such an axis leave the model's division as it is. */
  boolean scalesWithData() {
    return this == DATA || this == SHARD || this == UNKNOWN;
  }

  /** Returns the known name of which this unknown one is probably a misspelling. */
  static Optional<String> meant(String axis) {
    var typed = letters(axis);
    int allowed = typed.length() < LONG_NAME ? 1 : 2;
    return Arrays.stream(values())
        .flatMap(kind -> kind.names.stream())
        .filter(name -> typed.length() > 1 && mistakes(typed, name) <= allowed)
        .min(Comparator.comparingInt(name -> mistakes(typed, name)));
  }

  /** Returns the name in lower case, without separators. */
  static String letters(String name) {
    return name.toLowerCase(Locale.ROOT).replace("-", "").replace("_", "");
  }

  private static int mistakes(String typed, String name) {
    return ENDINGS.stream()
        .mapToInt(ending -> distance(typed, letters(name) + ending))
        .min()
        .orElseThrow();
  }

  /** Counts the letters to add, drop, replace or swap with a neighbor. */
  private static int distance(String one, String other) {
    var edits = new int[one.length() + 1][other.length() + 1];
    for (int i = 0; i <= one.length(); i++) {
      for (int j = 0; j <= other.length(); j++) {
        if (i == 0 || j == 0) {
          edits[i][j] = i + j;
          continue;
        }
        int replace = edits[i - 1][j - 1] + (one.charAt(i - 1) == other.charAt(j - 1) ? 0 : 1);
        edits[i][j] = Math.min(replace, Math.min(edits[i - 1][j], edits[i][j - 1]) + 1);
        if (i > 1
            && j > 1
            && one.charAt(i - 1) == other.charAt(j - 2)
            && one.charAt(i - 2) == other.charAt(j - 1)) {
          edits[i][j] = Math.min(edits[i][j], edits[i - 2][j - 2] + 1);
        }
      }
    }
    return edits[one.length()][other.length()];
  }
}
