package dev.muster.worker.host;

import java.util.regex.Pattern;

/**
 * Reads how far a script has come from its output, for scripts that do not report steps. The number
 * only decides whether a script that keeps being killed is getting anywhere. Pure.
 */
final class PrintedProgress {
  private static final String NUMBER = "(?:e?s)?['\"]?[ _:=#\\[]{0,4}(\\d{1,9})(?!\\d)";
  private static final Pattern EPOCH = Pattern.compile("(?i)(?<![a-z])epoch" + NUMBER);

  /** A named counter, or the "50/100 [" of a tqdm bar. */
  private static final Pattern STEP =
      Pattern.compile(
          "(?i)(?<![a-z])(?:step|iter|iteration|batch|update)"
              + NUMBER
              + "|\\| *(\\d{1,9})/\\d+ \\[");

  private PrintedProgress() {}

  /** The last epoch and the last step in one number that grows with both; -1 without either. */
  static long in(String output) {
    long epoch = last(EPOCH, output);
    long step = last(STEP, output);
    return epoch < 0 && step < 0 ? -1 : Math.max(0, epoch) << Integer.SIZE | Math.max(0, step);
  }

  private static long last(Pattern counter, String output) {
    long value = -1;
    for (var found = counter.matcher(output); found.find(); ) {
      value = Long.parseLong(found.group(1) != null ? found.group(1) : found.group(2));
    }
    return value;
  }
}
