package dev.muster.cli.console;

import dev.muster.master.jmx.JobStatus;
import dev.muster.master.page.AnomalyText;
import dev.muster.master.page.EventText;
import dev.muster.master.page.StandingText;
import dev.muster.master.page.UtilizationText;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** The overview of a run that {@code muster status} and {@code muster top} print first. */
public final class JobLines {
  private JobLines() {}

  /** Returns the lines; a figure that is unknown is left out. */
  public static List<String> of(String run, JobStatus job) {
    var lines = new ArrayList<String>();
    var now = job.standing();
    var condition = StandingText.condition(now).split(" for ", 2);
    condition[0] = condition[0].toUpperCase(Locale.ROOT);
    lines.add(
        line(
            "run " + run,
            AnomalyText.state(String.join(" for ", condition), job.inDoubt()),
            "generation " + job.generation(),
            step(job),
            Double.isFinite(job.etaSeconds()) ? "left " + Figures.duration(job.etaSeconds()) : ""));
    if (!job.stateDetail().matches("training|running|")) {
      lines.add(EventText.detail(job.stateDetail()));
    }
    lines.add(
        line(
            "loss " + StandingText.loss(now),
            StandingText.speed(now, job.unitsPerSecond(), job.unit()),
            "workers %d/%d (at least %d)"
                .formatted(job.worldSize(), job.maxWorldSize(), job.minWorldSize()),
            "spares " + job.spares()));
    var utilization = UtilizationText.of(job.utilization());
    if (!utilization.isEmpty() && !job.unit().equals("tokens")) {
      lines.add(String.join("  ", utilization));
    }
    lines.add(line(recoveries(job), "steps redone " + StandingText.redone(now)));
    lines.add(line("failures " + causes(job), "user errors left " + job.restartsRemaining()));
    lines.add(checkpoint(job));
    if (job.step() > 0) {
      lines.add("a failed rank costs " + StandingText.costOfRank(now, job.outlook()));
    }
    if (!job.slowRank().isEmpty()) {
      lines.add("slow  " + job.slowRank());
    }
    if (job.lastFailure() != null) {
      lines.add("last failure  " + job.lastFailure().text());
    }
    return lines;
  }

  private static String line(String... parts) {
    return Stream.of(parts).filter(part -> !part.isEmpty()).collect(Collectors.joining("  "));
  }

  private static String step(JobStatus job) {
    if (job.totalSteps() <= 0) {
      return job.step() == 0 ? "no step seen" : "step " + job.step();
    }
    return Figures.format(
        "step %d/%d (%.1f %%)",
        job.step(), job.totalSteps(), 100.0 * job.step() / job.totalSteps());
  }

  private static String recoveries(JobStatus job) {
    var last = " (last " + Figures.ms(job.lastRecoverySeconds() * 1e3) + " ms)";
    return "recoveries " + job.recoveries() + (job.recoveries() > 0 ? last : "");
  }

  private static String causes(JobStatus job) {
    if (job.restartsByCause().isEmpty()) {
      return "0";
    }
    return job.restartsByCause().entrySet().stream()
        .map(cause -> cause.getValue() + " " + cause.getKey())
        .collect(Collectors.joining(", "));
  }

  private static String checkpoint(JobStatus job) {
    if (job.checkpointStep() <= 0) {
      return "no checkpoint yet";
    }
    double age = job.checkpointAgeSeconds();
    return "checkpoint step "
        + job.checkpointStep()
        + (Double.isFinite(age) ? ", " + Figures.duration(age) + " ago" : "");
  }
}
