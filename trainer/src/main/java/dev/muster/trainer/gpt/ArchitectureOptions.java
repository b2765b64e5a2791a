package dev.muster.trainer.gpt;

import dev.muster.trainer.settings.Settings;
import java.util.ArrayList;
import java.util.List;

/**
 * In what a GPT may differ from GPT-2: the choices of PaLM (Chowdhery et al. 2022, section 2), each
 * by itself.
 *
 * @param gated the wide layer of a block is SwiGLU, with two matrices that widen, in place of GELU
 * @param parallel attention and wide layer of a block have the same input, and are added together
 * @param multiQuery all heads of attention look at the same keys and values
 * @param rotary queries and keys are turned by their positions, which have no vectors of their own
 * @param tied the vectors of bytes also turn the last layer's output into scores
 * @param biases linear layers and norms have them
 */
public record ArchitectureOptions(
    boolean gated,
    boolean parallel,
    boolean multiQuery,
    boolean rotary,
    boolean tied,
    boolean biases) {
  /** As published in 2019. */
  public static final ArchitectureOptions GPT2 =
      new ArchitectureOptions(false, false, false, false, true, true);

  /** As published in 2022. */
  public static final ArchitectureOptions PALM =
      new ArchitectureOptions(true, true, true, true, true, false);

  static ArchitectureOptions from(Settings settings) {
    var family = settings.oneOf("family", "gpt2", "gpt2", "palm").equals("palm") ? PALM : GPT2;
    return new ArchitectureOptions(
        choice(settings, "activation", "gelu", "swiglu", family.gated),
        choice(settings, "blocks", "serial", "parallel", family.parallel),
        choice(settings, "attention", "multi-head", "multi-query", family.multiQuery),
        choice(settings, "positions", "learned", "rotary", family.rotary),
        choice(settings, "embeddings", "untied", "tied", family.tied),
        choice(settings, "biases", "no", "yes", family.biases));
  }

  /** Whether it is the second word; as the family has it, if the user says neither. */
  private static boolean choice(
      Settings settings, String key, String no, String yes, boolean fallback) {
    return settings.oneOf(key, fallback ? yes : no, no, yes).equals(yes);
  }

  /** What is not as in GPT-2, for headers. */
  String describe() {
    var words = new ArrayList<String>(List.of(""));
    add(words, gated, "SwiGLU");
    add(words, parallel, "parallel blocks");
    add(words, multiQuery, "multi-query attention");
    add(words, rotary, "rotary positions");
    add(words, !tied, "untied embeddings");
    add(words, !biases, "no biases");
    return String.join(", ", words);
  }

  private static void add(List<String> words, boolean is, String word) {
    if (is) {
      words.add(word);
    }
  }
}
