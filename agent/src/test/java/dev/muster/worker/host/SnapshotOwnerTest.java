package dev.muster.worker.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.NodeId;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A run was killed, its folder removed, and another one has the same name. */
class SnapshotOwnerTest {
  @TempDir Path folder;
  private List<Path> snapshots;

  @BeforeEach
  void killed() throws IOException {
    snapshots =
        List.of(
            folder.resolve("shm/snapshots-n0/n0-0.snap"),
            folder.resolve("run/snapshots/n0/n0-1.snap"));
  }

  private void saves() throws IOException {
    for (var snapshot : snapshots) {
      Files.write(snapshot, new byte[] {1});
    }
  }

  private Checkpoints agentOf(String run) throws IOException {
    return agentOf(run, "n0");
  }

  private Checkpoints agentOf(String run, String node) throws IOException {
    var checkpoints =
        new Checkpoints(
            new NodeId(node), folder.resolve("shm"), new RunFolder(folder.resolve("run")));
    checkpoints.belongTo(run);
    return checkpoints;
  }

  @Test
  void givenSnapshotsOfAnotherRun_whenItsAgentStarts_thenTheyAreRemoved() throws IOException {
    agentOf("first");
    saves();
    agentOf("first");
    assertThat(snapshots).allMatch(Files::exists);
    var second = agentOf("second");
    assertThat(snapshots).noneMatch(Files::exists);
    second.close();
    assertThat(folder.resolve("shm")).isEmptyDirectory();
  }

  @Test
  void givenRecordsOfAnotherRun_whenAgentsStart_thenOnlyTheFirstRemovesThem() throws IOException {
    agentOf("first");
    agentOf("first", "n1");
    var record = Files.createFile(folder.resolve("shm/rank-0-0"));
    var note = Files.createDirectory(folder.resolve("shm/bequeathed-1-7"));
    final var socket = Files.createFile(folder.resolve("shm/n1.sock"));
    agentOf("first");
    assertThat(List.of(record, note)).allMatch(Files::exists);

    agentOf("second");
    assertThat(List.of(record, note)).noneMatch(Files::exists);

    Files.createFile(record);
    agentOf("second", "n1");
    assertThat(List.of(record, socket)).allMatch(Files::exists);
  }

  @Test
  void givenSnapshotsOfAVersionThatDidNotSayWhose_whenItsRunGoesOn_thenTheyStay()
      throws IOException {
    snapshots.forEach(snapshot -> assertThat(snapshot.getParent().toFile().mkdirs()).isTrue());
    saves();
    var record = Files.createFile(folder.resolve("shm/rank-0-0"));
    agentOf("first");
    assertThat(snapshots).allMatch(Files::exists);
    assertThat(record).exists();
  }
}
