package dev.muster.cli.plan;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import com.typesafe.config.ConfigUtil;
import dev.muster.planner.Layout;
import dev.muster.planner.Offload.Kept;
import dev.muster.planner.Recipe.Optimizer;
import dev.muster.planner.Search;
import dev.muster.planner.TransformerSpec;
import dev.muster.planner.finetune.Execution;
import dev.muster.planner.finetune.FineTune;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;

/**
 * How far predictions of the same kind were from measurements. The tests of the module benchmarks
 * recompute every figure from those measurements.
 */
public final class PredictionError {
  /** The line for a script's plan. */
  public static final String OF_SCRIPT = "Prediction error: not measured for plans of a script.";

  static final String OF_RUN = "Prediction error: not measured for changes to a run.";

  private static final int FINE_TUNES = 8;
  private static final double FINE_TUNE_PERCENT_MAX = 1.4;

  private PredictionError() {}

  /**
   * Returns the lines about the step time of a search's first layout.
   *
   * @param calibrated whether the user's own timings have changed the planner's constants
   */
  public static List<String> ofStepTime(Search search, Layout layout, boolean calibrated) {
    if (layout.kept() != Kept.NOTHING) {
      return List.of("Prediction error: not measured with states in host memory.");
    }
    if (calibrated) {
      return List.of("Prediction error: measured only on your timed steps; see the first lines.");
    }
    if (search.of().generation().isEmpty()) {
      return List.of("Prediction error: not measured on this hardware; --timed measures it.");
    }
    return table(kinds(search, layout));
  }

  /** Returns the line about a fine-tune's memory. */
  static String ofMemory(FineTune tune, Execution execution) {
    var method = tune.method();
    boolean compared =
        isPlainTransformer(tune.model())
            && !method.quantized()
            && !method.fusedLoss()
            && !method.recipe().fp8()
            && List.of(Optimizer.ADAMW, Optimizer.ADAMW_FUSED).contains(method.recipe().optimizer())
            && (execution.zero() == 0 || execution.zero() == 3);
    if (!compared) {
      return "Prediction error: not measured for this kind of fine-tune.";
    }
    return format(
        "Prediction error: tensors were within %.1f %% in %d fine-tunes on an emulated GPU (no"
            + " blind test); not measured on a real GPU.",
        FINE_TUNE_PERCENT_MAX, FINE_TUNES);
  }

  /** Too few runs are published to match all traits at once, so each gets a row of its own. */
  private static List<String> kinds(Search search, Layout layout) {
    var models = (search.software().fusedAttention() ? "" : "unfused ") + kind(search.model());
    var kinds = new ArrayList<>(List.of(models, models + " on " + search.cluster().gpu()));
    if (search.software().recipe().fp8()) {
      kinds.add(models + " in FP8");
    }
    if (layout.zero() == 3) {
      kinds.add(models + " with FSDP");
    }
    return kinds;
  }

  private static String kind(TransformerSpec model) {
    if (model.expertLayers() > 0) {
      return "mixtures of experts";
    }
    return isPlainTransformer(model) ? "dense LLMs" : "hybrids and encoder-decoders";
  }

  private static boolean isPlainTransformer(TransformerSpec model) {
    return model.expertLayers() == 0
        && model.crossLayers() == 0
        && model.attentionLayers() >= model.layers();
  }

  /** The two sets stay apart: pooled, the runs that shaped the formulas would hide the others. */
  private static List<String> table(List<String> kinds) {
    var errors = ConfigFactory.parseResources(PredictionError.class, "step-errors.conf");
    int width = kinds.stream().mapToInt(String::length).max().orElseThrow();
    var row = "  %-" + width + "s  %-24s  %s";
    var lines = new ArrayList<String>();
    lines.add("Prediction error of the step time on published runs, mean / worst:");
    lines.add(format(row, "", "unseen", "seen, but not fitted"));
    for (var kind : kinds) {
      lines.add(format(row, kind, cell(errors, kind, "blind"), cell(errors, kind, "held-out")));
    }
    return lines;
  }

  private static String cell(Config errors, String kind, String set) {
    var path = ConfigUtil.joinPath(kind, set);
    if (!errors.hasPath(path)) {
      return "not measured";
    }
    var error = errors.getConfig(path);
    int runs = error.getInt("runs");
    return runs == 1
        ? format("%d %% (only 1 run)", error.getInt("mean"))
        : format("%d / %d %% (%d runs)", error.getInt("mean"), error.getInt("worst"), runs);
  }

  private static String format(String format, Object... values) {
    return String.format(Locale.ROOT, format, values);
  }
}
