package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.RunFolder;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** The options with which Muster starts its JVMs. */
@Timeout(Await.TEST_SECONDS)
@Tag("recovery")
class CommandJvmTest {
  private static final int RANKS = 512;
  private static final int TENSORS = 2200; // a model of 70B parameters with AdamW's moments

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  void givenTheManifestOfALargeJob_whenListed_thenItFitsInTheHeap() throws Exception {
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
    assertThat(launched("", "checkpoints", "list", place.toString())).isEqualTo(list.output());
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
  void givenAFlightRecording_whenItSamplesThreads_thenTheRunIsNotStopped() throws Exception {
    var options = "-XX:StartFlightRecording:settings=profile -Xlog:jfr+startup=off";
    assertThat(launched(options, "run", "--nproc-per-node", "1", "--no-python", "true"))
        .contains("succeeded");
  }

  /** Runs a command as {@code ./muster} does after its build, and returns its output. */
  private String launched(String jvmOptions, String... arguments) throws Exception {
    var words =
        new ArrayList<>(
            List.of("sh", "-c", ". \"$home/scripts/launch.sh\"; launch \"$@\"", "muster"));
    words.addAll(List.of(arguments));
    final var log = Files.createTempFile(muster.directory(), "launched", ".log");
    var builder = new ProcessBuilder(words).directory(muster.directory().toFile());
    builder.environment().put("home", System.getProperty("muster.home"));
    builder.environment().put("JDK", System.getProperty("java.home"));
    builder.environment().put("jar", System.getProperty("java.class.path"));
    if (!jvmOptions.isEmpty()) {
      builder.environment().put("JAVA_TOOL_OPTIONS", jvmOptions);
    }
    var process = builder.redirectErrorStream(true).redirectOutput(log.toFile()).start();
    try {
      assertThat(process.waitFor()).as(Files.readString(log)).isZero();
      return Files.readString(log);
    } finally {
      process.destroy();
    }
  }
}
