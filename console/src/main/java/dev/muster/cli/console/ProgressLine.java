package dev.muster.cli.console;

import dev.muster.master.page.EventText;
import dev.muster.master.page.StandingText;
import dev.muster.protocol.run.Condition;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.RunState;
import java.util.StringJoiner;

/**
 * One line of progress: the live line on a terminal, every few seconds a plain one elsewhere. Pure.
 */
public final class ProgressLine {
  private ProgressLine() {}

  /** For managed workers. Figures that are not known yet are left out. */
  public static String text(Progress p) {
    if (starting(p)) {
      return start(p);
    }
    var line = new StringJoiner("  ");
    line.add(step(p));
    if (!p.inDoubt().isEmpty()) {
      line.add("in doubt");
    }
    lossAndSpeed(p, line);
    line.add("generation " + p.generation());
    line.add(workers(p) + (p.spares() > 0 ? "+" + p.spares() : ""));
    if (isInterrupted(p)) {
      line.add(state(p));
    } else if (p.steps() > 0 && p.step() >= p.steps() && !p.detail().isEmpty()) {
      line.add(p.detail()); // what the end still waits for
    } else if (p.standing().remainingSeconds() > 0) {
      line.add("left " + Figures.duration(p.standing().remainingSeconds()));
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
    if (p.standing().step() > 0) {
      line.add(step(p));
      lossAndSpeed(p, line);
    }
    line.add("generation " + p.generation());
    line.add(workers(p));
    var remark = p.detail().replaceFirst("^running(; )?", "");
    if (isInterrupted(p)) {
      line.add(state(p));
    } else if (!remark.isEmpty()) {
      line.add(remark);
    }
    return line.toString();
  }

  /** Whether the first group has yet to run, so that there are no figures to show. */
  public static boolean starting(Progress p) {
    return (p.state() == RunState.PENDING || p.state() == RunState.FORMING)
        && p.standing().condition() == Condition.STARTING;
  }

  /** What a start waits for, without its counts: a log gets one line for each such state. */
  public static String awaited(Progress p) {
    return start(p).replaceFirst("^waiting for workers: [^;]*", "waiting for workers");
  }

  private static String start(Progress p) {
    return p.detail().isEmpty() ? "starting" : EventText.detail(p.detail());
  }

  private static String step(Progress p) {
    long step = p.standing().step();
    if (step == 0 && p.steps() <= 0) {
      return "no step seen"; // a script may make steps without reporting them
    }
    return "step " + step + (p.steps() > 0 ? "/" + p.steps() : "");
  }

  private static void lossAndSpeed(Progress p, StringJoiner line) {
    var now = p.standing();
    if (Double.isFinite(now.loss()) || now.notFiniteSince() > 0) {
      line.add("loss " + StandingText.loss(now));
    }
    var speed = StandingText.speed(now, p.unitsPerSecond(), p.unit());
    if (!speed.isEmpty()) {
      line.add(speed);
    }
  }

  private static boolean isInterrupted(Progress p) {
    return switch (p.standing().condition()) {
      case TRAINING, RUNNING -> false;
      case ENDING -> p.state() != RunState.RUNNING;
      default -> true;
    };
  }

  private static String workers(Progress p) {
    return "workers " + p.workers() + "/" + p.workersWanted();
  }

  private static String state(Progress p) {
    boolean explains = p.state() != RunState.RUNNING && !p.state().terminal();
    return StandingText.condition(p.standing())
        + (explains && !p.detail().isEmpty() ? ": " + EventText.detail(p.detail()) : "");
  }

  /** Cut to what fits one terminal line; a longer one would wrap and could not be replaced. */
  public static String fit(String text, int columns) {
    return text.length() < columns ? text : text.substring(0, Math.max(1, columns - 2)) + "…";
  }
}
