package dev.muster.cli.console;

import dev.muster.master.page.AnomalyText;
import dev.muster.master.page.OverheadText;
import dev.muster.master.page.StandingText;
import dev.muster.master.page.Words;
import dev.muster.protocol.job.ShellLine;
import dev.muster.protocol.run.ExitCode;
import dev.muster.protocol.run.FirstCause;
import dev.muster.protocol.run.Overhead;
import dev.muster.protocol.run.Recovery;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunState;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;

/** The last words of a run, from its result. Pure. */
public final class Summary {
  private static final int RECOVERIES_SHOWN = 50; // a run of months may have thousands
  private static final int ANOMALIES_SHOWN = 5;
  private static final double OVERHEAD_FROM_SECONDS = 60; // a shorter run says little about it
  private static final int KIND_WIDTH = 7;
  private static final String ROW = "  %3s  %s %7s %7s %7s %7s %8s %7s %11s %7s  %s";

  private Summary() {}

  /**
   * Returns the lines with the result's own exit code.
   *
   * @param folder how the user names the run folder
   */
  public static List<String> lines(Result result, String folder) {
    return lines(result, result.exitCode(), folder);
  }

  /**
   * Returns the lines with another exit code.
   *
   * @param exitCode the command's exit code, which a signal may have decided
   */
  public static List<String> lines(Result result, int exitCode, String folder) {
    return lines(result, exitCode, folder, true);
  }

  /**
   * The same for any kind of workers.
   *
   * @param managed false: a command, whose ranks are restarted for each new generation
   */
  public static List<String> lines(Result result, int exitCode, String folder, boolean managed) {
    var resume = "resume with: " + ShellLine.muster("run", "--resume", folder);
    return lines(result, exitCode, folder, managed, resume);
  }

  /** Returns the same with other advice on how to resume a run that has saved its state. */
  public static List<String> lines(
      Result result, int exitCode, String folder, boolean managed, String resume) {
    var lines = new ArrayList<String>();
    lines.add(headline(result, exitCode));
    AnomalyText.furtherDoubts(result)
        .forEach(reason -> lines.add("  in doubt            " + reason));
    if (Double.isFinite(result.finalLoss())) {
      lines.add("  final loss          " + Figures.loss(result.finalLoss()));
    }
    result.report().forEach(line -> lines.add("  " + line));
    if (result.samples() != null || result.steps() > 0) { // a plain command has none
      lines.add("  committed steps     " + result.steps());
    }
    if (managed) {
      lines.add("  generations         " + result.generations());
      samples(result, lines);
    }
    totals(result, lines);
    if (!managed && result.recoveries().isEmpty() && Double.isNaN(result.standing().goodput())) {
      // The result of an earlier release lists no recovery of a command.
      lines.add("  restarts            " + Math.max(0, result.generations() - 1));
    } else {
      recoveries(result.recoveries(), managed, lines);
    }
    overhead(result.overhead(), lines);
    anomalies(result, lines);
    firstCause(result.firstCause(), lines);
    var condition = exitCode == ExitCode.DO_NOT_REQUEUE ? "once the cause is removed, " : "";
    checkpoint(result, condition + resume, lines);
    lines.add("  files               " + folder);
    return lines;
  }

  private static String headline(Result result, int exitCode) {
    var state = AnomalyText.state(result.state().word(), result.inDoubt());
    var reason = result.reason().replace(Result.doubtRemark(result.inDoubt()), ""); // listed below
    var head = reason.isEmpty() ? state : state + ": " + reason;
    return exitCode == 0 ? head : head + " (exit code " + exitCode + ")";
  }

  private static void samples(Result result, List<String> lines) {
    var samples = result.samples();
    if (samples == null) {
      return;
    }
    var verdict =
        samples.exactlyOnce()
            ? "each used exactly once"
            : "NOT exactly once: duplicates="
                + samples.duplicates()
                + " missing="
                + samples.missing();
    lines.add("  samples             " + samples.delivered() + ", " + verdict);
  }

  private static void totals(Result result, List<String> lines) {
    var end = result.standing();
    if (end.step() == 0 || Double.isNaN(end.goodput())) {
      return; // no step was seen, or an earlier release has kept no record
    }
    if (Double.isFinite(end.loss()) && end.loss() != result.finalLoss()
        || end.notFiniteSince() > 0) {
      lines.add("  training loss       " + StandingText.loss(end));
    }
    lines.add("  redone steps        " + StandingText.redone(end));
    lines.add("  goodput             " + Words.percent(end.goodput()));
  }

  private static void recoveries(List<Recovery> recoveries, boolean managed, List<String> lines) {
    var label = managed ? "  recoveries          " : "  restarts            ";
    if (recoveries.isEmpty()) {
      lines.add(label + (managed ? "none" : "0"));
      return;
    }
    int shown = Math.min(RECOVERIES_SHOWN, recoveries.size());
    int width = recoveries.stream().mapToInt(r -> kind(r).length()).reduce(KIND_WIDTH, Math::max);
    lines.add(
        "%s%d (times in ms)%s"
            .formatted(
                label,
                recoveries.size(),
                shown == recoveries.size()
                    ? ""
                    : "; showing the last %d, result.json has all".formatted(shown)));
    lines.add(
        Figures.format(
            ROW,
            "gen",
            padded("kind", width),
            "total",
            "detect",
            "decide",
            "revoke",
            "regroup",
            "state",
            "first step",
            "redone",
            "cause"));
    recoveries.stream()
        .skip(recoveries.size() - shown)
        .forEach(recovery -> lines.add(row(recovery, width)));
  }

  /** The kind {@code RESTART} also stands for ranks that return to an earlier step in place. */
  private static String kind(Recovery r) {
    if (r.kind() == Recovery.Kind.RESTART && r.stepsRedone() > 0) {
      return "rollback";
    }
    return r.kind() == null ? "-" : r.kind().name().toLowerCase(Locale.ROOT);
  }

  private static String padded(String text, int width) {
    return text + " ".repeat(width - text.length());
  }

  private static String row(Recovery r, int width) {
    return Figures.format(
        ROW,
        r.generation(),
        padded(kind(r), width),
        Figures.ms(r.totalMs()),
        Figures.ms(r.detectMs()),
        Figures.ms(r.decideMs()),
        Figures.ms(r.revokeMs()),
        Figures.ms(r.regroupMs()),
        Figures.ms(r.stateMs()),
        Figures.ms(r.firstStepMs()),
        r.stepsRedone() == Recovery.UNKNOWN ? "-" : r.stepsRedone(),
        r.cause());
  }

  private static void overhead(Overhead overhead, List<String> lines) {
    if (overhead != null && overhead.trainingSeconds() >= OVERHEAD_FROM_SECONDS) {
      var text = OverheadText.lines(overhead);
      lines.add("  overhead            " + text.getFirst());
      text.stream().skip(1).forEach(line -> lines.add("    " + line));
    }
  }

  private static void anomalies(Result result, List<String> lines) {
    if (result.anomalies().isEmpty()) {
      return;
    }
    boolean all = AnomalyText.total(result.anomalyCounts()) <= ANOMALIES_SHOWN;
    lines.add(
        "  anomalies           "
            + AnomalyText.counts(result.anomalyCounts())
            + (all
                ? ""
                : "; showing the last %d, events.jsonl has all".formatted(ANOMALIES_SHOWN)));
    AnomalyText.lines(result.anomalies(), ANOMALIES_SHOWN)
        .forEach(line -> lines.add("    " + line));
  }

  private static void checkpoint(Result result, String resume, List<String> lines) {
    if (result.state() != RunState.SUCCEEDED && result.checkpointStep() > 0) {
      lines.add("  saved               step %d; %s".formatted(result.checkpointStep(), resume));
    }
  }

  private static void firstCause(FirstCause cause, List<String> lines) {
    if (cause == null) {
      return;
    }
    var where = new StringBuilder();
    boolean named = cause.text().contains("(worker " + cause.worker());
    if (cause.rank() >= 0 && !named) {
      where.append("rank ").append(cause.rank());
    }
    if (cause.worker() != null && !named) {
      where.append(where.isEmpty() ? "worker " : ", worker ").append(cause.worker());
    }
    if (cause.step() >= 0) {
      where.append(where.isEmpty() ? "step " : ", step ").append(cause.step());
    }
    lines.add(
        "  first cause         " + cause.text() + (where.isEmpty() ? "" : " (" + where + ")"));
    cause.trace().lines().forEach(line -> lines.add("    " + line.replace("\t", "  ")));
  }
}
