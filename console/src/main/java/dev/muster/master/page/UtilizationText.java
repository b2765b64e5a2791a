package dev.muster.master.page;

import dev.muster.protocol.run.Utilization;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;

/** A run's utilization in words, for the dashboard and for {@code muster status}. */
public final class UtilizationText {
  private UtilizationText() {}

  /** Returns a phrase for each figure that is known; takes null. */
  public static List<String> of(Utilization utilization) {
    var phrases = new ArrayList<String>();
    if (utilization != null && utilization.tokensPerSecond() > 0) {
      phrases.add(Words.count(Math.round(utilization.tokensPerSecond())) + " tokens/s");
    }
    if (utilization != null && utilization.modelFlopsPerSecond() >= 5e10) {
      double tera = utilization.modelFlopsPerSecond() / 1e12;
      phrases.add(String.format(Locale.ROOT, "%.1f TFLOP/s per GPU", tera));
    }
    if (utilization != null && utilization.modelFlopsUtilization() > 0) {
      phrases.add("MFU " + Words.percent(utilization.modelFlopsUtilization()));
    }
    return phrases;
  }
}
