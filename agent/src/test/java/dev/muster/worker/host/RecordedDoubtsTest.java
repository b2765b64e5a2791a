package dev.muster.worker.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.NodeId;
import dev.muster.protocol.job.BulkCarrier;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.SpecFixtures;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.run.RunFolder;
import dev.muster.worker.agent.AgentEvent;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(60)
class RecordedDoubtsTest {
  private static final NodeId NODE = new NodeId("n0");

  @TempDir Path folder;

  @Test
  void givenWriteThatFails_whenTheAgentEnds_thenTheDoubtIsWrittenAgainFirst() throws Exception {
    var place = Files.createDirectory(folder.resolve("checkpoints"));
    var obstacle = Files.createFile(place.resolve(".muster"));
    var worker = SpecFixtures.cpuWorker(false, List.of("x"), Map.of(), Map.of(), 1 << 20);
    var job =
        SpecFixtures.unsavedJob(
                "job",
                9,
                100,
                2,
                2,
                0,
                true,
                3,
                10,
                0,
                0,
                1,
                1,
                new JobSpec.Hang(3, 1),
                List.of(),
                worker)
            .with(new JobSpec.Checkpoint(1, 1, 0, 1, 5, 0, place.toString(), BulkCarrier.AUTO));

    try (var checkpoints =
        new Checkpoints(NODE, folder.resolve("shm"), RunFolder.create(folder.resolve("run")))) {
      checkpoints.of(job);
      checkpoints.noteStart(NODE, new ToAgent.RecordDoubts(List.of("they differ")));
      var listed = new CompletableFuture<AgentEvent>();
      checkpoints.list(job, listed::complete);
      listed.get(); // the listing follows the failed write
      Files.delete(obstacle);
    }

    assertThat(obstacle.resolve(GenerationStarts.DOUBTS)).hasContent("they differ");
  }
}
