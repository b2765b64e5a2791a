package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** The options with which the command starts its JVM. */
@Timeout(Await.TEST_SECONDS)
@Tag("recovery")
class CommandJvmTest {
  private static final int RANKS = 512;
  private static final int TENSORS = 2200; // a model of 70B parameters with AdamW's moments

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  void givenTheManifestOfALargeJob_whenListed_thenItFitsInTheHeap() throws IOException {
    var place = muster.directory().resolve(ProcessTable.unique("large"));
    var manifest = Files.createDirectories(place.resolve("step-1")).resolve("manifest.json");
    try (var out = Files.newBufferedWriter(manifest)) {
      out.write(
          """
          {"format":1,"job":"j","run":"r","step":1,"worldSize":%d,"generation":1,"createdMs":1,"shards":[\
          """
              .formatted(RANKS));
      for (int rank = 0; rank < RANKS; rank++) {
        out.write((rank == 0 ? "" : ",") + shard(rank));
      }
      out.write("]}");
    }
    var list = muster.command(new RunFolder(place), "checkpoints", "list", place.toString());
    assertThat(list.awaitExit()).as(list.output()).isZero();
    assertThat(list.output()).contains("shards missing or of the wrong size: " + RANKS);
  }

  private static String shard(int rank) {
    var head =
        "{'rank':%d,'file':'shard-%1$d.g1.safetensors','sizeBytes':9999,'crc32c':0,'tensors':[";
    var rest =
        "'dtype':'U8','shape':[%d],'box':[[%d,%d]],'offset':".formatted(RANKS, rank, rank + 1);
    return IntStream.range(8, 8 + TENSORS)
        .mapToObj(n -> "{'name':'optimizer/state/model.layers." + n + ".weight'," + rest + n + "}")
        .collect(Collectors.joining(",", head.formatted(rank), "]}"))
        .replace('\'', '"');
  }

  @Test
  void givenAFlightRecording_whenItSamplesThreads_thenTheRunIsNotStopped() {
    muster.environment(
        "JAVA_TOOL_OPTIONS", "-XX:StartFlightRecording:settings=profile -Xlog:jfr+startup=off");
    var run = muster.run("--nproc-per-node", "1", "--no-python", "true");
    assertThat(run.awaitExit()).as(run.output()).isZero();
    assertThat(run.output()).contains("succeeded");
  }
}
