package dev.muster.cli.attach;

import dev.muster.cli.console.Figures;
import dev.muster.cli.console.JobLines;
import dev.muster.cli.process.ForkParents;
import dev.muster.master.jmx.JobMXBean;
import dev.muster.master.jmx.JobStatus;
import dev.muster.master.jmx.MasterSnapshot;
import dev.muster.master.page.AnomalyText;
import dev.muster.master.page.OverheadText;
import dev.muster.master.page.Words;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;

/** The screen of {@code muster status}. Pure. */
public final class StatusTable {
  private static final String NODE = "%-12s %-5s %5s  %-12s %9s  %s";
  private static final String RANK = "%4s  %-12s %-12s %8s %9s %5s";

  private static final String PARENT = "%-12s %8s  %9s %9s";
  private static final int ANOMALIES_SHOWN = 3;
  private static final long MIB = 1 << 20;

  private StatusTable() {}

  public static List<String> lines(Status status) {
    var lines = new ArrayList<String>();
    var job = status.job();
    if (job == null) {
      lines.add("run " + status.run() + "  no job yet");
    } else {
      job(status.run(), job, lines);
    }
    if (!status.masters().isEmpty()) {
      lines.add(
          status.masters().stream()
              .map(row -> row.master() + " " + row.state() + (row.leader() ? " (leader)" : ""))
              .collect(Collectors.joining(", ", "masters  ", "")));
    }
    lines.add("");
    lines.add(
        Figures.format(NODE, "NODE", "STATE", "SLOTS", "RANKS", "HEARTBEAT", "NOTE")
            .stripTrailing());
    status.nodes().forEach(node -> lines.add(node(node, ranksOf(node, job))));
    if (job != null && !job.ranks().isEmpty()) {
      lines.add("");
      lines.add(Figures.format(RANK, "RANK", "WORKER", "NODE", "PID", "STEP", "LAG"));
      job.ranks().forEach(rank -> lines.add(rank(rank)));
    }
    if (!status.parents().isEmpty()) {
      lines.add("");
      lines.add(Figures.format(PARENT, "PARENT", "PID", "SHARED", "OWN"));
      status.parents().forEach(parent -> lines.add(parent(parent)));
    }
    return lines;
  }

  private static void job(String run, JobStatus job, List<String> lines) {
    lines.addAll(JobLines.of(run, job));
    if (Double.isFinite(job.standing().goodput())) {
      lines.add("goodput  " + Words.percent(job.standing().goodput()));
    }
    if (job.overhead() != null) {
      OverheadText.lines(job.overhead()).forEach(line -> lines.add("overhead  " + line));
    }
    job.inDoubt().forEach(reason -> lines.add("in doubt  " + reason));
    if (!job.anomalies().isEmpty()) {
      lines.add("anomalies  " + AnomalyText.counts(job.anomalyCounts()));
      AnomalyText.lines(job.anomalies(), ANOMALIES_SHOWN).forEach(line -> lines.add("  " + line));
    }
  }

  /** From which ranks are forked. */
  private static String parent(ForkParents.Row parent) {
    return Figures.format(
        PARENT,
        parent.node(),
        parent.pid(),
        parent.sharedBytes() / MIB + " MiB",
        parent.ownBytes() / MIB + " MiB");
  }

  private static String ranksOf(MasterSnapshot.NodeRow node, JobStatus job) {
    if (job == null) {
      return "-";
    }
    var ranks =
        job.ranks().stream()
            .filter(rank -> rank.node().equals(node.node()))
            .map(rank -> Integer.toString(rank.rank()))
            .collect(Collectors.joining(","));
    return ranks.isEmpty() ? "-" : ranks;
  }

  private static String node(MasterSnapshot.NodeRow node, String ranks) {
    var age =
        Double.isFinite(node.beatAgeSeconds())
            ? Figures.format("%.1f s", node.beatAgeSeconds())
            : "-";
    return Figures.format(
            NODE,
            node.node(),
            node.word(),
            processes(node, ranks) + "/" + node.slots(),
            ranks,
            age,
            node.note())
        .stripTrailing();
  }

  /** Plain commands do not say that they are ready; their ranks do. */
  private static int processes(MasterSnapshot.NodeRow node, String ranks) {
    return Math.max(node.workers(), ranks.equals("-") ? 0 : ranks.split(",").length);
  }

  private static String rank(JobMXBean.RankRow rank) {
    return Figures.format(
        RANK,
        rank.rank(),
        rank.worker(),
        rank.node(),
        rank.pid(),
        rank.step(),
        rank.lagSteps() < 0 ? "-" : rank.lagSteps());
  }
}
