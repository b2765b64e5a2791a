package dev.muster.master.console;

import static dev.muster.master.jmx.SnapshotFixtures.loneMaster;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.console.Summary;
import dev.muster.master.jmx.JobMXBean;
import dev.muster.master.jmx.JobStatus;
import dev.muster.master.jmx.MusterBeans;
import dev.muster.protocol.job.JobSpecReader;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunJson;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import javax.management.JMX;
import javax.management.MBeanServerFactory;
import javax.management.ObjectName;
import org.junit.jupiter.api.Test;

class OverheadShownTest {
  private static final String FIGURES =
      "3.00 % of training time, budget 1.00 % (bookkeeping 2.00 %, checks 0.25 %, snapshots";

  private static <T> T parse(int seconds, double budget, Class<T> type) throws IOException {
    var json =
        """
        {"state": "SUCCEEDED", "updatedEpochMillis": 1000, "overhead": {"trainingSeconds": %s,
         "total": 0.03, "bookkeeping": 0.02, "checks": 0.0025, "snapshots": 0.0075, "budget": %s}}
        """
            .formatted(seconds, budget);
    return RunJson.value(json.getBytes(StandardCharsets.UTF_8), type);
  }

  private static String summary(int seconds, double budget) throws IOException {
    return String.join("\n", Summary.lines(parse(seconds, budget, Result.class), "runs/r"));
  }

  @Test
  void givenRunsOfThreeLengths_whenTheyEnd_thenOnlyTheLongOneIsHeldToItsBudget() throws Exception {
    assertThat(summary(20, 0.01)).doesNotContain("overhead");
    assertThat(summary(100, 0.01)).contains(FIGURES).doesNotContain("times the budget");
    assertThat(summary(600, 0.01)).contains(FIGURES, "3 times the budget", "longer steps");
    assertThat(summary(600, 0.03)).doesNotContain("times the budget");
  }

  @Test
  void givenOverhead_whenPublished_thenDashboardMetricsAndBeanHaveIt() throws Exception {
    var record =
        new RunRecord(
            new RunFolder(Path.of("runs/r")), JobSpecReader.read(List.of(), Map.of()).job());
    var progress = parse(100, 0.01, Progress.class);
    record.add(
        RecordLine.of(new Event(0, "node.registered", "", Map.of("node", "n0", "slots", 1))));
    record.progress(progress, System.currentTimeMillis());
    var view = record.view(loneMaster("r", "ACTIVE", 1, "h:1", 1, 1, "0.1", 1, List.of()));

    assertThat(RunPage.living(record, view, new PageFragmentCache()).parts().values())
        .anyMatch(part -> part.contains(FIGURES));
    assertThat(Metrics.text(view).lines())
        .contains(
            "muster_overhead_ratio{part=\"checks\",run=\"r\"} 0.0025",
            "muster_overhead_budget_ratio{run=\"r\"} 0.01",
            "muster_goodput_ratio{run=\"r\"} 0.0");
    var server = MBeanServerFactory.newMBeanServer();
    try (var beans = new MusterBeans(server, new SameFiguresTest.Nobody())) {
      beans.publish(record.job());
      var name = new ObjectName("dev.muster:type=Job,job=job");
      assertThat(JobStatus.of(JMX.newMXBeanProxy(server, name, JobMXBean.class)).overhead())
          .isEqualTo(progress.overhead());
    }
  }
}
