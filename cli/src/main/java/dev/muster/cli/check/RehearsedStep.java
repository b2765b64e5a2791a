package dev.muster.cli.check;

import java.util.Map;

/**
 * One step of one rank, as {@code muster._rehearsal.description} describes it. A text is a value,
 * or a digest if it begins with {@code #}.
 *
 * @param line the script's line that has begun the backward pass
 * @param random the states of the default random number generators
 * @param variables the plain variables of the script's running functions
 * @param objects the script's own objects, as far as training has changed them
 */
record RehearsedStep(
    long step,
    String line,
    String loss,
    String batch,
    String random,
    Map<String, String> variables,
    Map<String, String> weights,
    Map<String, String> objects) {

  /** A plain loop is noticed only at its first update, so a process misses its first loss. */
  boolean isComparableTo(RehearsedStep other) {
    return line.isEmpty() == other.line.isEmpty();
  }
}
