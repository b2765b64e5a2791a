package dev.muster.raft;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

@Tag("slow")
class RaftLogTest {
  private static final int HISTORIES = Integer.getInteger("muster.masters.histories", 30);

  /** The message of a failure names the seed. */
  @Test
  void givenAnyFaults_whenTheyEnd_thenNothingThatCountedIsLostAndTheMastersGoOn() {
    long first = Long.getLong("muster.masters.seed", 0);
    for (long seed = first; seed < first + HISTORIES; seed++) {
      int size = 1 + 2 * (int) (seed % 3);
      try {
        var world = new MastersWorld(seed, size);
        world.pass(8_000);
        world.disturb(40_000);
        world.pass(15_000);
        world.leader();
        assertThat(world.up()).isEqualTo(size);
        long before = world.acknowledged();
        long written = world.written();
        world.pass(5_000);
        assertThat(world.noteOfAll()).as("note of calm time").isGreaterThan(written);
        assertThat(world.acknowledged()).as("entries in calm time").isGreaterThan(before);
      } catch (Throwable failed) {
        throw new AssertionError("-Dmuster.masters.seed=" + seed, failed);
      }
    }
  }

  @Test
  void givenTheLeaderIsLost_whenThreeSecondsHavePassed_thenAnotherLeads() {
    for (long seed = 0; seed < 20; seed++) {
      var world = new MastersWorld(seed, 3);
      world.pass(8_000);
      var former = world.leader();
      world.losePowerOfLeader();
      world.pass(3_000);
      assertThat(world.leader()).as("seed=" + seed).isNotEqualTo(former);
    }
  }

  @Test
  void givenASoleMember_whenItRestartsAndLeads_thenItSeldomWakesAndMayAlwaysCommand() {
    var world = new MastersWorld(0, 1);
    world.pass(8_000);
    world.restart(world.leader());
    world.pass(1_500);
    long before = world.timers();
    for (int i = 0; i < 600; i++) {
      assertThat(world.mayCommand()).isTrue();
      world.pass(100);
    }
    assertThat(world.timers() - before).as("timers in a minute").isLessThan(20);
  }

  /** The world checks at every event that no two leaders may give orders. */
  @Test
  void givenALeaderThatResigns_thenAnotherLeadsBeforeItsSilenceWouldBeNoticed() {
    var all = new ArrayList<Long>();
    for (long seed = 0; seed < 10; seed++) {
      var world = new MastersWorld(seed, 3);
      world.pass(8_000);
      for (int i = 0; i < 4; i++) {
        world.endLeader();
        all.add(world.untilAnotherLeads(10_000));
        world.pass(10_000);
      }
    }
    all.sort(null);
    assertThat(all.get(all.size() / 2)).as("median of %s", all).isLessThan(300);
    assertThat(all.getLast()).as("worst of %s", all).isLessThan(1_000);
  }

  /** Masters that came with an empty disk take part like all other masters. */
  @Test
  void givenHostsThatAreLostOneAfterTheOther_thenAnotherLeadsSoonEachTime() {
    var all = new ArrayList<Long>();
    for (long seed = 0; seed < 20; seed++) {
      var world = new MastersWorld(seed, 3);
      world.pass(8_000);
      for (int i = 0; i < 5; i++) {
        world.loseHostOfLeader(10_000);
        all.add(world.untilAnotherLeads(10_000));
        world.pass(20_000);
      }
    }
    all.sort(null);
    assertThat(all.get(all.size() / 2)).as("median of %s", all).isLessThan(1_500);
    assertThat(all.getLast()).as("worst of %s", all).isLessThan(3_000);
  }

  /** Until then another loss would leave one disk with all committed entries. */
  @Test
  void givenALongLog_whenAHostComesBackWithoutItsDisk_thenItSoonHasAll() {
    for (long seed = 0; seed < 5; seed++) {
      var world = new MastersWorld(seed, 3, 100_000);
      world.pass(200_000);
      assertThat(world.acknowledged()).isGreaterThan(1_000);
      world.loseHostOfLeader(5_000);
      world.pass(5_000);
      assertThat(world.untilAllKnowAll(60_000)).as("seed=%d", seed).isLessThan(5_000);
    }
  }

  /**
   * The master keeps asking for votes in one term after the other, and comes back without the
   * entries.
   */
  @Test
  void givenAMemberThatWasCutOffInAnElection_whenItIsNeededForTheNext_thenSomebodyLeads() {
    for (long seed = 0; seed < 6; seed++) {
      var calm = new MastersWorld(seed, 3);
      long electedMs = calm.passUntilSomebodyLeads();
      var first = calm.newestLeader();
      for (long before = 1; before <= 5; before++) {
        var world = new MastersWorld(seed, 3);
        world.pass(electedMs - before);
        world.cutOff(first);
        world.pass(15_000);
        if (world.acknowledged() > 0) { // otherwise the masters have not all met
          world.restart(first); // it knows its term still
          world.losePowerOfLeader();
          world.cutOff("");
          world.pass(10_000);
          assertThat(world.leader()).as("seed=%d before=%d", seed, before).isNotEmpty();
        }
      }
    }
  }

  /**
   * The master was a learner when it stored its identity, and lost its power before it stored that
   * again.
   */
  @Test
  void givenASnapshotInWhichAMemberVotes_whenItStarts_thenItDoes() throws Exception {
    var own = new Master("a:1", 7);
    var members =
        RaftCodec.MODELS
            .createRaftGroupMembersViewBuilder()
            .setLogIndex(0)
            .setMembers(List.of(own))
            .setVotingMembers(List.of(own))
            .build();
    var store = new LogStore(new MemoryRecords(new MemoryRecords.Disk(), () -> false));
    store.persistAndFlushInitialGroupMembers(members);
    store.persistAndFlushLocalEndpoint(
        RaftCodec.MODELS
            .createRaftEndpointPersistentStateBuilder()
            .setLocalEndpoint(own)
            .setVoting(false)
            .build());
    assertThat(store.restored().orElseThrow().getLocalEndpointPersistentState().isVoting())
        .isFalse();
    store.persistSnapshotChunk(
        RaftCodec.MODELS
            .createSnapshotChunkBuilder()
            .setIndex(20)
            .setTerm(1)
            .setOperation(JournalStateMachine.append(1, List.of()))
            .setSnapshotChunkIndex(0)
            .setSnapshotChunkCount(1)
            .setGroupMembersView(members)
            .build());
    assertThat(store.restored().orElseThrow().getLocalEndpointPersistentState().isVoting())
        .isTrue();
  }

  @Test
  void givenAFile_whenItIsClosedInTheMiddle_thenItHasWhatWasFlushed(@TempDir Path folder)
      throws Exception {
    var file = folder.resolve("sub").resolve("log");
    try (var records = FileRecords.open(file, true)) {
      records.put("a/1", "one".getBytes(StandardCharsets.UTF_8));
      records.put("a/2", "two".getBytes(StandardCharsets.UTF_8));
      records.put("b", new byte[100_000]);
      records.flush();
      records.remove("a/1");
      records.put("a/3", new byte[1]);
    }
    try (var records = FileRecords.open(file, true)) {
      assertThat(records.below("a/").keySet()).containsExactly("a/1", "a/2");
      assertThat(records.get("a/1")).isEqualTo("one".getBytes(StandardCharsets.UTF_8));
      assertThat(records.get("b")).hasSize(100_000);
      assertThat(records.below("c")).isEqualTo(Map.of());
    }
  }
}
