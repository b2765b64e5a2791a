package dev.muster.master.console;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import dev.muster.master.account.TimeClass;
import dev.muster.master.page.StandingText;
import dev.muster.protocol.job.JobSpecReader;
import dev.muster.protocol.run.Condition;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.EventLog;
import dev.muster.protocol.run.GroupStepped;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.RunFixtures;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunState;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A script of one rank with steps of a second, which is restarted as a whole. */
class RunRecordTest {
  @TempDir private Path temp;
  private RunFolder folder;
  private RecordKeeper keeper;
  private long now = 1_000_000;
  private long generation;
  private long step;
  private Progress shown;

  @BeforeEach
  void begin() throws Exception {
    startOn("n0");
    trainFrom(0, 20);
  }

  /** Starts the master of a named run's node. */
  private void startOn(String node) throws Exception {
    if (keeper != null) {
      keeper.close();
    }
    folder = RunFolder.complete(temp.resolve(node));
    Files.writeString(folder.runId(), "id");
    Files.writeString(folder.secret(), "ab".repeat(32));
    Files.setPosixFilePermissions(folder.secret(), PosixFilePermissions.fromString("rw-------"));
    var place = Map.of("muster.checkpoint.folder", "\"" + temp.resolve("saved") + "\"");
    keeper = new RecordKeeper(folder, JobSpecReader.read(List.of(), place).job(), () -> true);
    keeper.begin();
    if (generation > 0) {
      now += 60_000;
      event(Event.RESUMED, Map.of());
    }
    event("node.registered", Map.of("node", "n0", "slots", 1));
  }

  private void event(String topic, Map<String, Object> fields) throws Exception {
    var event = new Event(++now, topic, topic, fields);
    try (var log = EventLog.open(folder.events())) {
      log.append(event);
    }
    keeper.event(event);
  }

  private void report(RunState state, long afterMillis) {
    now += afterMillis;
    var report =
        RunFixtures.calmProgress(
            state, "", generation, step, 100, 0.5, 8, "tokens", 1, 1, 0, 0, 0, List.of());
    shown = keeper.progress(report, now);
  }

  /** The script takes 10 s until its first step has ended. */
  private void trainFrom(long after, long last) throws Exception {
    generation = keeper.look(RunRecord::highestGeneration) + 1;
    step = 0;
    event("generation.formed", Map.of("generation", generation, "members", List.of("n0/0")));
    event("job.detail", Map.of("doing", "training"));
    report(RunState.RUNNING, 10_000);
    step = after + 1;
    event(GroupStepped.TOPIC, Map.of("generation", generation, "step", step));
    report(RunState.RUNNING, 0);
    trainTo(last);
  }

  private void trainTo(long last) {
    while (step < last) {
      step++;
      report(RunState.RUNNING, 1000);
    }
  }

  private double seconds(TimeClass some) {
    return keeper.look(RunRecord::account).of(some).doubleValue() / 1e9;
  }

  @Test
  void givenWait_thenItHasNoSpeedAndIsNeitherProductiveNorOverhead() {
    assertThat(shown.unitsPerSecond()).isEqualTo(8);
    report(RunState.RUNNING, 48_000);
    assertThat(StandingText.condition(shown.standing())).isEqualTo("no step for 48 s");
    assertThat(StandingText.loss(shown.standing())).isEqualTo("0.5000 (48 s ago)");
    assertThat(shown.unitsPerSecond()).isNaN();
    assertThat(seconds(TimeClass.PRODUCTIVE)).isCloseTo(19, within(0.1));
    trainTo(30);
    assertThat(shown.standing().condition()).isEqualTo(Condition.TRAINING);
    assertThat(List.of(TimeClass.PRODUCTIVE, TimeClass.SCRIPT, TimeClass.START))
        .extracting(some -> Math.round(seconds(some)))
        .containsExactly(29L, 48L, 10L);
  }

  @Test
  void givenStops_whenResumedOnThisNodeAndAnother_thenEachStepCountsOnce() throws Exception {
    for (var node : List.of("n0", "n1", "n0")) {
      event("job.ending", Map.of());
      report(RunState.CANCELLED, 0);
      startOn(node);
      trainFrom(step - 3, step + 20);
    }
    assertThat(generation).isEqualTo(4);
    assertThat(StandingText.redone(shown.standing())).isEqualTo("9");
    assertThat(seconds(TimeClass.PRODUCTIVE)).isCloseTo(80 - 1, within(0.1));
    assertThat(seconds(TimeClass.REDONE)).isCloseTo(9, within(0.1));
    assertThat(shown.standing().goodput()).isCloseTo(79.0 / (79 + 9 + 37), within(0.001));
  }

  @Test
  void givenStepsThatOnlyTheLastReportTells_whenRedone_thenTheirTimeIsNotProductive()
      throws Exception {
    now += 4000;
    event("job.ending", Map.of());
    step += 4;
    report(RunState.CANCELLED, 0);
    startOn("n0");
    trainFrom(20, 30);
    assertThat(seconds(TimeClass.REDONE)).isCloseTo(4, within(0.1));
  }

  @Test
  void givenStepsBetweenTwoHeartbeats_thenTheSpeedIsTheirMean() {
    for (int beat = 0; beat < 64; beat++) {
      step++;
      report(RunState.RUNNING, beat % 4 == 0 ? 1000 : 500);
    }
    assertThat(shown.standing().stepSeconds()).isCloseTo(0.625, within(0.01));
  }

  @Test
  void givenKillOfAllProcesses_whenResumed_thenTheRedoneStepsAreUnknown() throws Exception {
    startOn("n1");
    trainFrom(10, 30);
    assertThat(StandingText.redone(shown.standing())).isEqualTo("unknown");
  }

  @Test
  void givenLossThatIsNotFinite_whenToldAgain_thenItsFirstStepStays() throws Exception {
    event("loss.not-finite", Map.of("step", 20, "since", 20));
    event("loss.not-finite", Map.of("step", 28, "since", 21));
    report(RunState.RUNNING, 0);
    assertThat(StandingText.loss(shown.standing())).isEqualTo("not finite since step 20");
  }

  @Test
  void givenOperatorsRequest_thenTheLastFailureNamesIt() throws Exception {
    event("worker.replacing", Map.of("worker", "n0/0"));
    event("worker.exited", Map.of("worker", "n0/0", "rank", 0));
    assertThat(keeper.look(RunRecord::job).lastFailure().text())
        .isEqualTo("worker.replacing; worker.exited");
  }

  @Test
  void givenSilentMaster_thenItsLastReportIsNotTakenForThePresent() {
    var seen = shown.seenAt(now + 30_000);
    assertThat(StandingText.condition(seen.standing())).isEqualTo("not answering for 30 s");
    assertThat(seen.unitsPerSecond()).isNaN();
  }
}
