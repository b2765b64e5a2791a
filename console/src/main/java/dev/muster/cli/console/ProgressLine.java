package dev.muster.cli.console;

import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.RunState;
import java.util.Locale;
import java.util.StringJoiner;

/**
 * One line of progress: the live line on a terminal, every few seconds a plain one elsewhere. Pure.
 */
public final class ProgressLine {
  private ProgressLine() {}

  /**
   * @param elapsedSeconds since the start of this command, for the estimate of what is left
   * @param stepsDone committed since then
   */
  public static String text(Progress p, double elapsedSeconds, long stepsDone) {
    var line = new StringJoiner("  ");
    boolean lastKnown = p.steps() > 0;
    line.add(step(p));
    line.add("loss " + Figures.loss(p.loss()));
    line.add(Figures.rate(p.unitsPerSecond()) + " " + p.unit() + "/s");
    line.add("generation " + p.generation());
    line.add(
        "workers "
            + p.workers()
            + "/"
            + p.workersWanted()
            + (p.spares() > 0 ? "+" + p.spares() : ""));
    if (p.state() != RunState.RUNNING) {
      line.add(
          p.state().name().toLowerCase(Locale.ROOT)
              + (p.detail().isEmpty() ? "" : ": " + p.detail()));
    } else if (lastKnown && p.step() >= p.steps() && !p.detail().isEmpty()) {
      line.add(p.detail()); // what the end still waits for
    } else if (stepsDone > 0 && p.step() < p.steps()) {
      line.add("left " + Figures.duration(elapsedSeconds / stepsDone * (p.steps() - p.step())));
    }
    return line.toString();
  }

  private static String step(Progress p) {
    return "step " + p.step() + (p.steps() > 0 ? "/" + p.steps() : "");
  }

  /** For a command, whose ranks may tell their steps or not. */
  public static String plainCommand(Progress p, double elapsedSeconds) {
    return "running "
        + Figures.duration(elapsedSeconds)
        + (p.step() > 0 ? "  " + step(p) + "  loss " + Figures.loss(p.loss()) : "")
        + "  generation "
        + p.generation()
        + "  workers "
        + p.workers()
        + "/"
        + p.workersWanted()
        + (p.state() == RunState.RUNNING ? "" : "  " + p.state().name().toLowerCase(Locale.ROOT))
        + (p.detail().isEmpty() ? "" : ": " + p.detail());
  }

  /** Cut to what fits one terminal line; a longer one would wrap and could not be replaced. */
  public static String fit(String text, int columns) {
    return text.length() < columns ? text : text.substring(0, Math.max(1, columns - 2)) + "…";
  }
}
