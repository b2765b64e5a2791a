package dev.muster.master.job;

import static dev.muster.master.job.JobFixtures.revokedHolding;
import static dev.muster.master.job.JobFixtures.savingLocally;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.Exit;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** A script of two ranks that is restarted as a whole, and keeps its files in snapshots. */
class SavesFilesTest {
  private static final long SECOND = DrivenJob.SECOND;
  private static final NodeId NODE = new NodeId("a");

  private DrivenJob job;
  private int announced;

  @BeforeEach
  void starts() {
    var saving = savingLocally(4, SECOND, 3, 0, "");
    job = new DrivenJob(DrivenJob.config(DrivenJob.script(2).job().with(saving), 1));
    job.registers(NODE, 1);
    runsScript();
  }

  private Generation generation() {
    return job.latestForm().group().generation();
  }

  private void runsScript() {
    job.passes(2 * SECOND);
    while (announced < job.launched().size()) {
      job.says(NODE, new ToMaster.WorkerReady(job.launched().get(announced++), 1, "", false, ""));
    }
    for (var milestone : ToMaster.Milestone.values()) {
      job.says(NODE, new ToMaster.Reached(NODE, generation(), milestone, 0));
    }
  }

  private void savesAfter(long step, boolean durable) {
    job.says(
        NODE, new ToMaster.SavesFiles(NODE, generation(), step, List.of(2), "of ZeRO", durable));
  }

  private ToMaster.Snapshot shard(long step, int rank) {
    return new ToMaster.Snapshot(generation(), step, rank, 2);
  }

  private void failsAfter(long step, ToMaster.Snapshot... held) {
    var group = job.latestForm().group();
    job.says(
        NODE,
        new ToMaster.WorkerExited(group.worker(1), generation(), Exit.signal(9), step, 0, ""));
    job.says(
        NODE,
        new ToMaster.WorkerExited(
            group.worker(0), generation(), Exit.FENCED, step, 0, "[retires] ended"));
    job.says(NODE, revokedHolding(NODE, generation(), List.of(), List.of(held)));
    runsScript();
  }

  @Test
  void givenTornSnapshot_whenRestarted_thenTheOneBeforeCountsAndTheRunSucceeds() {
    savesAfter(0, true);
    job.compacted();
    failsAfter(12, shard(8, 0), shard(8, 1), shard(12, 0));
    assertThat(job.latestForm().startStep()).isEqualTo(8);
    savesAfter(8, true);
    job.says(NODE, new ToMaster.Reached(NODE, generation(), ToMaster.Milestone.STEPPED, 9));
    var members = job.latestForm().group().members();
    members.forEach(it ->
        job.says(
            NODE,
            new ToMaster.WorkerFinished(it.worker(), generation(), 15, Double.NaN, "", List.of())));
    members.forEach(it ->
        job.says(
            NODE, new ToMaster.WorkerExited(it.worker(), generation(), Exit.code(0), 15, 0, "")));
    assertThat(job.result().exitCode()).isZero();
    assertThat(job.result().recoveries().getFirst().stepsRedone()).isEqualTo(4);
    assertThat(job.shutdowns()).noneMatch(ToAgent.Shutdown::keepsSnapshots);
  }

  @Test
  void givenSnapshotOfNoUse_whenTheScriptBeginsAgain_thenItsNewOnesWin() {
    savesAfter(0, true);
    var former = List.of(shard(40, 0), shard(40, 1));
    failsAfter(41, former.get(0), former.get(1));
    savesAfter(0, true);
    failsAfter(5, former.get(0), former.get(1), shard(4, 0), shard(4, 1));
    assertThat(job.latestForm().startStep()).isEqualTo(4);
    assertThat(job.differentInReplay()).isEmpty();
  }

  @Test
  void givenFiles_whenTheyAreDurable_thenCheckpointsBegin() {
    savesAfter(0, false);
    job.passes(5 * SECOND);
    assertThat(job.persists()).isEmpty();
    savesAfter(0, true);
    job.passes(5 * SECOND);
    assertThat(job.persists()).extracting(ToAgent.Persist::step).containsExactly(4L);
  }

  private void exitAtSnapshotOf(long step) {
    var halted = job.latestForm().group();
    for (var member : halted.members()) {
      job.says(
          NODE,
          new ToMaster.WorkerExited(member.worker(), generation(), Exit.code(143), step, 0, ""));
    }
    job.says(
        NODE,
        revokedHolding(NODE, generation(), List.of(), List.of(shard(step, 0), shard(step, 1))));
  }

  @Test
  void givenPause_thenTheRanksTakeSnapshotsBeforeTheirGroupEnds_andNoStepIsRedone() {
    savesAfter(0, true);
    assertThat(job.paused(true).accepted()).isTrue();
    job.compacted();
    job.passes(5 * SECOND);
    assertThat(job.sent(ToAgent.Halt.class)).hasSize(1);
    assertThat(job.sent(ToAgent.Revoke.class)).isEmpty();

    exitAtSnapshotOf(13);
    job.paused(false);
    runsScript();
    assertThat(job.latestForm().startStep()).isEqualTo(13);
    assertThat(job.notes()).doesNotContain("failure.charged");
    assertThat(job.differentInReplay()).isEmpty();
  }

  @Test
  void givenPause_whenTheStepNeverEnds_thenTheGroupEndsWithoutItsSnapshot() {
    savesAfter(0, true);
    job.paused(true);
    job.passes(ToMaster.Leaving.UNHURRIED_NS + SECOND);
    assertThat(job.sent(ToAgent.Revoke.class)).isNotEmpty();
  }

  @Test
  void givenReload_thenNewProcessesContinueFromTheSnapshotOfTheHalt() {
    reloadsAfterStep13();
    assertThat(job.latestForm().startStep()).isEqualTo(13);
    assertThat(job.notes()).doesNotContain("took over");
    savesAfter(13, true);
    job.says(NODE, new ToMaster.Reached(NODE, generation(), ToMaster.Milestone.STEPPED, 14));
    assertThat(job.notes())
        .contains("reload 1 took over after step 13")
        .doesNotContain("failure.charged");
  }

  @Test
  void givenReload_whenTheNewScriptEndsBeforeItsTraining_thenTheRunWaitsForTheNext() {
    reloadsAfterStep13();
    for (var member : job.latestForm().group().members()) {
      job.says(
          NODE,
          new ToMaster.WorkerFinished(member.worker(), generation(), 0, Double.NaN, "", List.of()));
    }
    job.passes(5 * SECOND);
    assertThat(job.notes()).contains("reload 1 failed before its first step");
    assertThat(job.shutdowns()).isEmpty();
  }

  private void reloadsAfterStep13() {
    savesAfter(0, true);
    assertThat(job.reloaded(null).accepted()).isTrue();
    assertThat(job.sent(ToAgent.Revoke.class)).isEmpty();
    exitAtSnapshotOf(13);
    for (var outdated : job.sent(ToAgent.Reload.class).getFirst().outdated()) {
      job.says(NODE, new ToMaster.WorkerExited(outdated, Generation.NONE, Exit.code(0), -1, 0, ""));
      announced++;
    }
    runsScript();
  }

  @Test
  void givenScriptThatStoresItsOwnSaves_whenItRestarts_thenTheStorageIsListedFirst() {
    savesAfter(0, false);
    job.says(NODE, new ToMaster.CheckpointCommitted(NODE, generation(), 10, ""));
    int listings = job.sent(ToAgent.ListCheckpoints.class).size();
    failsAfter(12);
    assertThat(job.sent(ToAgent.ListCheckpoints.class)).hasSize(listings + 1);
  }

  @Test
  void givenScriptThatStoresItsOwnSaves_whenTheLastOneFails_thenTheRunDoesNotSucceed() {
    savesAfter(0, false);
    job.says(NODE, new ToMaster.CheckpointCommitted(NODE, generation(), 10, "the disk is full"));
    var members = job.latestForm().group().members();
    members.forEach(it ->
        job.says(
            NODE,
            new ToMaster.WorkerFinished(it.worker(), generation(), 10, Double.NaN, "", List.of())));
    members.forEach(it ->
        job.says(
            NODE, new ToMaster.WorkerExited(it.worker(), generation(), Exit.code(0), 10, 0, "")));
    assertThat(job.result().exitCode()).isEqualTo(75);
    assertThat(job.result().reason()).contains("step 10 is not on storage", "the disk is full");
  }

  @Test
  void givenOneWorldSize_whenAnotherIsRequested_thenTheAnswerSaysWhyNot() {
    savesAfter(0, true);
    assertThat(job.resized(1, 0).text()).contains("only at a world size of 2, because of ZeRO");
    assertThat(job.groups()).isEqualTo(1);
  }
}
