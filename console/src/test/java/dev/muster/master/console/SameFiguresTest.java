package dev.muster.master.console;

import static dev.muster.master.jmx.SnapshotFixtures.loneMaster;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import dev.muster.master.jmx.JobMXBean;
import dev.muster.master.jmx.MusterBeans;
import dev.muster.master.jmx.Operator;
import dev.muster.master.jmx.Operator.Answer;
import dev.muster.master.page.Html;
import dev.muster.master.page.Words;
import dev.muster.protocol.job.JobSpecReader;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunJson;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import javax.management.JMX;
import javax.management.MBeanServerFactory;
import javax.management.ObjectName;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Replays the events of a real run in which a rank was killed, one threw an exception, one hung, an
 * agent was killed, one was frozen, and the master was killed: every view of it must show the same
 * figures.
 */
class SameFiguresTest {
  private static final Pattern CLASS =
      Pattern.compile("muster_slot_seconds\\{class=\"([a-z]+)\",run=\"five\"} (\\S+)");

  @TempDir private Path temp;

  /** An operator that no test should call. */
  static final class Nobody implements Operator {
    @Override
    public void stop(String job, long generation, String reason) {
      throw new AssertionError("nobody asked for it");
    }

    @Override
    public CompletionStage<Answer> checkpoint(String reason) {
      return CompletableFuture.failedStage(new AssertionError("nobody asked for it"));
    }
  }

  private static Path recorded(String name) throws Exception {
    return Path.of(SameFiguresTest.class.getResource("five/" + name).toURI());
  }

  @Test
  void givenSixKindsOfFailures_whenTheRunHasEnded_thenPageBeansMetricsAndJsonSayTheSame()
      throws Exception {
    var folder = RunFolder.create(temp.resolve("five"));
    Files.copy(recorded("events.jsonl"), folder.events());
    Files.copy(recorded("history.jsonl"), folder.history());
    final var progress = RunFiles.read(recorded("progress.json"), Progress.class).orElseThrow();
    final var result = RunFiles.read(recorded("result.json"), Result.class).orElseThrow();
    final var job = JobSpecReader.read(List.of(), Map.of()).job();
    final var server = MBeanServerFactory.newMBeanServer();
    var master = loneMaster("five", "ACTIVE", 2, "h:1", 1, 1, "0.1", 1, List.of());
    var nobody = new Nobody();
    var outlet =
        new KeptRun(folder, job, () -> master, nobody, () -> new MusterBeans(server, nobody));
    outlet.progress(progress);
    outlet.result(result);

    var view = outlet.newest().view();
    var name = new ObjectName("dev.muster:type=Job,job=" + job.name());
    var bean = JMX.newMXBeanProxy(server, name, JobMXBean.class);
    assertThat(bean.getSlotSeconds()).hasSizeGreaterThan(6).isEqualTo(view.slotSeconds());
    assertThat(bean.getAllocatedSlotSeconds()).isCloseTo(view.allocatedSlotSeconds(), within(1e-6));
    assertThat(RunJson.value(RunJson.bytes(view), RunView.class).slotSeconds())
        .as("as ./muster top --once --json prints it")
        .isEqualTo(view.slotSeconds());
    assertThat(metrics(view)).isEqualTo(view.slotSeconds());

    var page = Files.readString(folder.report());
    view.slotSeconds()
        .forEach((some, seconds) ->
            assertThat(page)
                .as(some)
                .contains(
                    ">" + Html.text(Words.duration(1e9 * seconds)) + "</span>",
                    ">" + Html.text(percent(seconds, view)) + "</span>"));
    assertThat(view.recoveries()).hasSameSizeAs(result.recoveries());
    for (var recovery : result.recoveries()) {
      assertThat(page)
          .contains(
              "Generation %d after %s,"
                  .formatted(recovery.generation(), Words.milliseconds(recovery.totalMs())));
    }
    assertThat(page)
        .contains("failed with java.lang.IllegalStateException: &lt;img src=x")
        .doesNotContain("<img");
    assertThat(bean.getRecoveriesTotal()).isEqualTo(result.recoveries().size());
    assertThat(bean.getStep()).isEqualTo(result.steps());
    outlet.close();
  }

  private static String percent(double seconds, RunView view) {
    return Words.percent(seconds / view.allocatedSlotSeconds());
  }

  private static Map<String, Double> metrics(RunView view) {
    return CLASS
        .matcher(Metrics.text(view))
        .results()
        .collect(
            Collectors.toMap(
                (MatchResult line) -> line.group(1), line -> Double.valueOf(line.group(2))));
  }
}
