package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.MasterFile;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.state.snapshot.SnapshotPlaces;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** A script whose state is sharded across two nodes, each with a memory of its own. */
@Timeout(Await.TEST_SECONDS)
@Tag("scripts")
class LargeShardsTest {
  private static final long SHARD_BYTES = 64 << 20;

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  void givenCopies_whenARankAndThenAHostIsLost_thenFourBuffersANodeHaveSufficed()
      throws IOException {
    var master = master();
    var kept = ProcessTable.unique("a");
    join(master, kept);
    final var lost = join(master, "b");
    awaitRounds(master, 3);
    assertThat(buffers(kept)).isEqualTo(4);

    ProcessTable.kill(master.rankPid(0));
    master.awaitRecoveries(1);
    master.skipEvents();
    awaitRounds(master, 2);
    assertThat(buffers(kept)).isEqualTo(4);

    ProcessTable.kill(lost.agentPid("b"));
    ProcessTable.kill(lost.pid());
    master.awaitEvent("node.lost");
    Files.createFile(muster.directory().resolve("finish"));
    join(master, "c");
    master.awaitGroup(group -> group.source().equals("memory") && group.fetched() > 0);
    assertThat(master.awaitExit()).as(master.output()).isZero();
  }

  private static void awaitRounds(MusterProcess master, int count) {
    for (int round = 0; round < count; round++) {
      master.awaitEvent("copies.complete");
    }
  }

  private long buffers(String node) throws IOException {
    try (var runs = Files.list(Path.of("/dev/shm"))) {
      var folder =
          runs.map(run -> run.resolve(SnapshotPlaces.NODE_PREFIX + node))
              .filter(Files::isDirectory)
              .findAny()
              .orElseThrow();
      return new SnapshotPlaces(folder, folder, _ -> {}).takenBytes(folder) / SHARD_BYTES;
    }
  }

  private MusterProcess master() {
    var python = Libraries.python("pytorch");
    muster.environment("PYTHON_EXEC", python);
    var folder = new RunFolder(muster.directory().resolve(ProcessTable.unique("shards")));
    var words =
        ("master --run-dir %s --workers 2 --no-node-trials --elastic --spares 0 --checkpoints saved"
                + " -Dmuster.checkpoint.copy=2s %s %s")
            .formatted(folder.root(), python, FrameworkRuns.SCRIPTS.resolve("large_shards.py"));
    return muster.command(folder, words.split(" "));
  }

  private MusterProcess join(MusterProcess master, String node) {
    var run = master.folder();
    var file = master.await("its port", () -> RunFiles.read(run.master(), MasterFile.class));
    var folder = new RunFolder(muster.directory().resolve(node).resolve(run.run().name()));
    var words =
        "agent --join 127.0.0.1:%d --secret %s --run-dir %s --slots 1 --node %s --host %s"
            .formatted(file.port(), run.secret(), folder.root(), node, node);
    return muster.command(folder, words.split(" "));
  }
}
