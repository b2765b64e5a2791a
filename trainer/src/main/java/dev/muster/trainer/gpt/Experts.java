package dev.muster.trainer.gpt;

import dev.muster.trainer.settings.InvalidSettingException;
import dev.muster.trainer.settings.Settings;

/**
 * The experts of a block: layers of which each byte goes through some only, so that a model has
 * more parameters than it computes with.
 *
 * @param count experts per block; 0: one layer for all bytes
 * @param choices experts that each byte goes through
 * @param capacity bytes that an expert computes of a window, as a multiple of its fair share; 0: as
 *     many as come
 */
public record Experts(int count, int choices, double capacity) {
  public static final Experts NONE = new Experts(0, 1, 0);

  static Experts from(Settings settings) {
    var experts =
        new Experts(
            settings.integer("experts", 0, 0, 1024),
            settings.integer("expert-choices", 2, 1, 2),
            settings.number("expert-capacity", 0, 0, 1024));
    if (experts.count > 0 && experts.count < experts.choices) {
      throw new InvalidSettingException(
          "each byte goes through %d experts, and there are fewer: experts=%d; set expert-choices=1"
              .formatted(experts.choices, experts.count));
    }
    return experts;
  }

  /** Whether there are any. */
  public boolean any() {
    return count > 0;
  }
}
