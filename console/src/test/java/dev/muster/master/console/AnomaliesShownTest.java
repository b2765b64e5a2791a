package dev.muster.master.console;

import static dev.muster.master.jmx.SnapshotFixtures.loneMaster;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.console.AlternateScreen.Size;
import dev.muster.cli.console.EventLines;
import dev.muster.cli.console.ProgressLine;
import dev.muster.cli.console.Summary;
import dev.muster.cli.console.TopScreen;
import dev.muster.master.jmx.JobMXBean;
import dev.muster.master.jmx.JobStatus;
import dev.muster.master.jmx.MusterBeans;
import dev.muster.protocol.job.JobSpecReader;
import dev.muster.protocol.run.Anomaly;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunJson;
import dev.muster.protocol.run.RunState;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.ZoneOffset;
import java.util.List;
import java.util.Map;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import javax.management.JMX;
import javax.management.MBeanServerFactory;
import javax.management.Notification;
import javax.management.ObjectName;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class AnomaliesShownTest {
  private static final String FOUND =
      """
      "anomalyCounts": {"replicas-differ": 1, "batch-skipped": 7},
      "inDoubt": ["no saved state before <b>step 20</b>"],
      "anomalies": [
        {"generation": 1, "step": 9, "kind": "batch-skipped", "ranks": [], "node": "", "device": "",
         "remedy": "", "text": "ValueError: <img src=x>\\u001b[2J", "evidence": {"<i>": "<u>"}},
        {"generation": 1, "step": 50, "kind": "replicas-differ", "ranks": [2], "node": "n0",
         "device": "GPU 2", "remedy": "repaired", "text": "rank 2 differs",
         "evidence": {"tensor": "fc.weight"}}]
      """;
  private static final String HEADLINE = "step 50  replicas-differ (rank 2, n0, GPU 2): repaired";
  private static final Event EVENT =
      new Event(0, "anomaly.replicas-differ", "rank 2 differs", Map.of("step", 50, "tensor", "w"));

  private RunRecord record;
  private Progress progress;
  private Result result;

  @BeforeEach
  void publish() throws Exception {
    record =
        new RunRecord(
            new RunFolder(Path.of("runs/r")), JobSpecReader.read(List.of(), Map.of()).job());
    progress = parse(RunState.RUNNING, Progress.class);
    result = parse(RunState.SUCCEEDED, Result.class);
    record.progress(progress, System.currentTimeMillis());
  }

  private static <T> T parse(RunState state, Class<T> type) throws IOException {
    var json = "{\"state\": \"" + state + "\", " + FOUND + "}";
    return RunJson.value(json.getBytes(StandardCharsets.UTF_8), type);
  }

  private RunView view() {
    return record.view(loneMaster("r", "ACTIVE", 1, "h:1", 1, 1, "0.1", 1, List.of()));
  }

  @Test
  void givenAnomalies_whenPrinted_thenEveryTerminalViewHasTheEvidenceAndTheDoubt() {
    assertThat(new EventLines(true, text -> false, ZoneOffset.UTC).of(EVENT))
        .containsExactly("00:00:00.000  rank 2 differs", "00:00:00.000    evidence: tensor=w");
    assertThat(ProgressLine.text(progress)).startsWith("no step seen  in doubt");
    var top = new TopScreen().lines(view(), new Size(80, 80));
    assertThat(top.getFirst()).startsWith("run r  RUNNING, in doubt");
    assertThat(top).containsSequence("  " + HEADLINE, "    rank 2 differs");
    assertThat(Summary.lines(result, "runs/r"))
        .startsWith(
            "succeeded, in doubt", "  in doubt            no saved state before <b>step 20</b>")
        .containsSequence(
            "    " + HEADLINE, "      rank 2 differs", "      evidence: tensor=fc.weight");
  }

  @Test
  void givenMarkupInAnomalies_whenDrawn_thenDashboardAndReportShowItAsText(@TempDir Path temp)
      throws IOException {
    var living = RunPage.living(record, view(), new PageFragmentCache()).parts().values();
    record.result(result);
    var report = RunPage.report(record, view(), RunFolder.create(temp.resolve("r")));
    assertThat(report).contains("<title>r: succeeded, in doubt");
    for (var page : List.of(String.join("", living), report)) {
      assertThat(page)
          .contains("<h1><mark>In doubt</mark>", "<h2>8 anomalies", "rank 2, n0, GPU 2")
          .contains("ValueError: &lt;img src=x&gt;</p>", "tensor <code>fc.weight</code>")
          .doesNotContain("<img", "<i>", "<u>", "<b>step");
    }
  }

  @Test
  void givenAnomalies_whenScraped_thenCountersByKindAndTheDoubtAsGauge() {
    assertThat(Metrics.text(view()).lines())
        .contains(
            "muster_anomalies_total{kind=\"batch-skipped\",run=\"r\"} 7.0",
            "muster_anomalies_total{kind=\"device-wrong\",run=\"r\"} 0.0",
            "muster_in_doubt{run=\"r\"} 1.0");
  }

  @Test
  void givenAnomalies_whenReadOverJmx_thenTheyArriveWholeAndSubscribersAreNotified()
      throws Exception {
    var server = MBeanServerFactory.newMBeanServer();
    try (var beans = new MusterBeans(server, new SameFiguresTest.Nobody())) {
      var notices = new LinkedBlockingQueue<Notification>();
      server.addNotificationListener(
          new ObjectName("dev.muster:type=Events"), (one, _) -> notices.add(one), null, null);
      beans.publish(record.job());
      beans.event(EVENT);
      var name = new ObjectName("dev.muster:type=Job,job=" + record.job().job());
      var status = JobStatus.of(JMX.newMXBeanProxy(server, name, JobMXBean.class));
      assertThat(status.anomalies()).isEqualTo(progress.anomalies());
      assertThat(status.anomalyCounts()).isEqualTo(progress.anomalyCounts());
      assertThat(status.inDoubt()).isEqualTo(progress.inDoubt());
      assertThat(server.getAttribute(name, "InDoubt")).isEqualTo(true);
      var notice = notices.poll(60, TimeUnit.SECONDS);
      assertThat(notice.getType()).isEqualTo("dev.muster.anomaly");
      assertThat(notice.getUserData())
          .isEqualTo(Map.of("kind", Anomaly.REPLICAS_DIFFER, "step", "50", "tensor", "w"));
    }
  }
}
