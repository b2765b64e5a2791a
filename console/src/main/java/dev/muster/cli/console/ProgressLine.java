package dev.muster.cli.console;

import dev.muster.master.page.EventText;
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
   * For managed workers. Figures that are not known yet are left out.
   *
   * @param elapsedSeconds since the start of this command, for the estimate of what is left
   * @param stepsDone committed since then
   */
  public static String text(Progress p, double elapsedSeconds, long stepsDone) {
    if (starting(p)) {
      return start(p);
    }
    var line = new StringJoiner("  ");
    line.add(step(p));
    if (!p.inDoubt().isEmpty()) {
      line.add("in doubt");
    }
    loss(p, line);
    if (p.unitsPerSecond() > 0) {
      line.add(Figures.rate(p.unitsPerSecond()) + " " + p.unit() + "/s");
    }
    line.add("generation " + p.generation());
    line.add(workers(p) + (p.spares() > 0 ? "+" + p.spares() : ""));
    if (p.state() != RunState.RUNNING) {
      line.add(state(p));
    } else if (p.steps() > 0 && p.step() >= p.steps() && !p.detail().isEmpty()) {
      line.add(p.detail()); // what the end still waits for
    } else if (stepsDone > 0 && p.step() < p.steps()) {
      line.add("left " + Figures.duration(elapsedSeconds / stepsDone * (p.steps() - p.step())));
    }
    return line.toString();
  }

  /** For a command, whose ranks may report their steps or not. */
  public static String plainCommand(Progress p, double elapsedSeconds) {
    if (starting(p)) {
      return start(p);
    }
    var line = new StringJoiner("  ");
    line.add("running " + Figures.duration(elapsedSeconds));
    if (p.step() > 0) {
      line.add(step(p));
      loss(p, line);
    }
    line.add("generation " + p.generation());
    line.add(workers(p));
    var remark = p.detail().replaceFirst("^running(; )?", "");
    if (p.state() != RunState.RUNNING) {
      line.add(state(p));
    } else if (!remark.isEmpty()) {
      line.add(remark);
    }
    return line.toString();
  }

  /** Whether the first group has yet to run, so that there are no figures to show. */
  public static boolean starting(Progress p) {
    return p.state() == RunState.PENDING || p.state() == RunState.FORMING;
  }

  /** What a start waits for, without its counts: a log gets one line for each such state. */
  public static String awaited(Progress p) {
    return start(p).replaceFirst("^waiting for workers: [^;]*", "waiting for workers");
  }

  private static String start(Progress p) {
    return p.detail().isEmpty() ? "starting" : EventText.detail(p.detail());
  }

  private static String step(Progress p) {
    if (p.step() == 0 && p.steps() <= 0) {
      // A script may make steps without reporting them, and its count begins anew at a restart.
      return p.generation() > 1 ? "no step seen since the restart" : "no step seen";
    }
    return "step " + p.step() + (p.steps() > 0 ? "/" + p.steps() : "");
  }

  private static void loss(Progress p, StringJoiner line) {
    if (Double.isFinite(p.loss())) {
      line.add("loss " + Figures.loss(p.loss()));
    }
  }

  private static String workers(Progress p) {
    return "workers " + p.workers() + "/" + p.workersWanted();
  }

  private static String state(Progress p) {
    return p.state().name().toLowerCase(Locale.ROOT)
        + (p.detail().isEmpty() || p.state().terminal() ? "" : ": " + EventText.detail(p.detail()));
  }

  /** Cut to what fits one terminal line; a longer one would wrap and could not be replaced. */
  public static String fit(String text, int columns) {
    return text.length() < columns ? text : text.substring(0, Math.max(1, columns - 2)) + "…";
  }
}
