package dev.muster.trainer.gpt;

import dev.muster.trainer.settings.InvalidSettingException;
import dev.muster.trainer.settings.Settings;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * Which bytes of a window each of them looks at, block by block.
 *
 * @param near blocks up to the one that a byte is in, this one included; 0: all
 * @param block bytes of each
 * @param first blocks of a window that all later ones look at, too
 */
public record Sparsity(int near, int block, int first) {
  /** Each byte looks at all that are not later. */
  public static final Sparsity NONE = new Sparsity(0, 16, 1);

  private static final String NEAR = "sparse-attention";
  private static final String BLOCK = "sparse-block";
  private static final String FIRST = "sparse-first";

  static Sparsity from(Settings settings) {
    var sparsity =
        new Sparsity(
            settings.integer(NEAR, NONE.near, 0, 1 << 16),
            settings.integer(BLOCK, NONE.block, 1, 1 << 16),
            settings.integer(FIRST, NONE.first, 0, 1 << 16));
    if (!sparsity.any()) {
      Stream.of(BLOCK, FIRST)
          .filter(key -> settings.text(key).isPresent())
          .findFirst()
          .ifPresent(key -> {
            throw new InvalidSettingException(
                "%s is for sparse attention only: %s=%s; set %s=4, or leave it out"
                    .formatted(key, key, settings.text(key).orElseThrow(), NEAR));
          });
    }
    return sparsity;
  }

  /** Whether anything is left out. */
  public boolean any() {
    return near > 0;
  }

  /**
   * Blocks are never cut.
   *
   * @param context bytes of a window
   * @param ranks that share it equally
   * @throws InvalidSettingException with what would do
   */
  public void requireFit(int context, int ranks) {
    int least = block * ranks;
    if (!any() || context % least == 0) {
      return;
    }
    int fitting =
        IntStream.rangeClosed(1, block)
            .map(smaller -> block + 1 - smaller)
            .filter(smaller -> context % (smaller * ranks) == 0)
            .findFirst()
            .orElse(1);
    throw new InvalidSettingException(
        "%s looks at whole blocks of %d bytes%s: context=%d; set context=%d or %s=%d"
            .formatted(
                NEAR,
                block,
                ranks == 1 ? "" : ", and %d ranks share each sequence".formatted(ranks),
                context,
                Math.ceilDiv(context, least) * least,
                BLOCK,
                fitting));
  }

  /** For headers. */
  String describe() {
    return any()
        ? ", attention to %d near and %d first blocks of %d bytes".formatted(near, first, block)
        : "";
  }
}
