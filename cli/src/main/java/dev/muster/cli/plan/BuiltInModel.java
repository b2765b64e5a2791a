package dev.muster.cli.plan;

import dev.muster.planner.TransformerSpec;
import dev.muster.trainer.gpt.GptConfig;
import dev.muster.trainer.settings.Settings;
import java.util.Map;

/**
 * The GPT that {@code muster run} trains without a program, as the planner knows models.
 *
 * @param batch windows of a step, over all copies
 */
public record BuiltInModel(TransformerSpec card, int batch) {
  /** What users call it. */
  public static final String NAME = "shipped";

  /**
   * Reads it from the settings that its trainer reads.
   *
   * @throws dev.muster.trainer.settings.InvalidSettingException one of them cannot be used
   */
  public static BuiltInModel of(Map<String, String> settings) {
    var read = new Settings(settings);
    var config = GptConfig.from(read);
    var style = config.style();
    boolean shared = config.experts().any();
    var card =
        new TransformerSpec(
            "the built-in GPT",
            config.layers(),
            config.width(),
            config.heads(),
            config.width() / config.heads(),
            style.multiQuery() ? 1 : config.heads(),
            4 * config.width(),
            style.gated(),
            GptConfig.BYTES,
            config.context(),
            style.tied(),
            shared ? config.experts().count() : 1,
            shared ? config.experts().choices() : 1,
            0);
    return new BuiltInModel(card, read.integer("batch", GptConfig.BATCH, 1, 1 << 20));
  }
}
