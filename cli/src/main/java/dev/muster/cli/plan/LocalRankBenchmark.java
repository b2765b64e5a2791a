package dev.muster.cli.plan;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.muster.cli.UserError;
import dev.muster.cli.process.JavaCommand;
import dev.muster.protocol.Median;
import dev.muster.trainer.gpt.MachineBenchmarkRank;
import java.io.File;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/** Has a rank of the shipped trainers on each core measure this machine, all at the same time. */
final class LocalRankBenchmark {
  private static final int WITHIN_SECONDS = 180;
  private static final Path SHARED = Path.of("/dev/shm");

  private LocalRankBenchmark() {}

  /** What the Python package answers for its ranks. */
  static JsonNode measure() throws IOException, InterruptedException {
    int ranks = Runtime.getRuntime().availableProcessors();
    var folder = Files.createTempDirectory(SHARED, "muster-measure-");
    var processes = new ArrayList<Process>();
    try {
      for (int rank = 0; rank < ranks; rank++) {
        processes.add(start(folder, ranks, rank));
      }
      var answers = new ArrayList<JsonNode>();
      for (int rank = 0; rank < ranks; rank++) {
        answers.add(answer(processes.get(rank), output(folder, rank)));
      }
      return together(answers);
    } finally {
      processes.forEach(Process::destroyForcibly);
      delete(folder);
    }
  }

  private static Path output(Path folder, int rank) {
    return folder.resolve(rank + ".log");
  }

  private static Process start(Path folder, int ranks, int rank) throws IOException {
    var command = JavaCommand.trainer(MachineBenchmarkRank.class.getName());
    command.addAll(List.of(folder.toString(), "" + ranks, "" + rank));
    var builder = new ProcessBuilder(command).redirectErrorStream(true);
    builder.redirectInput(new File("/dev/null")).redirectOutput(output(folder, rank).toFile());
    builder.environment().put("OMP_NUM_THREADS", "1"); // as ranks of a run have it
    builder.environment().put("OPENBLAS_NUM_THREADS", "1");
    return builder.start();
  }

  private static JsonNode answer(Process process, Path output)
      throws IOException, InterruptedException {
    boolean ended = process.waitFor(WITHIN_SECONDS, TimeUnit.SECONDS);
    var printed = Files.readString(output);
    if (!ended || process.exitValue() != 0) {
      throw UserError.failed(
          "cannot measure this machine: %s; its last output:\n%s"
              .formatted(
                  ended
                      ? "exit code " + process.exitValue()
                      : "timed out after " + WITHIN_SECONDS + " s",
                  printed.strip()));
    }
    var last = printed.lines().filter(line -> line.startsWith("{")).reduce((_, b) -> b);
    return new ObjectMapper().readTree(last.orElse("{}"));
  }

  private static ObjectNode together(List<JsonNode> answers) throws IOException {
    var all = JsonNodeFactory.instance.objectNode();
    for (var figure : answers.getFirst().properties()) {
      var values =
          answers.stream().mapToDouble(of -> of.path(figure.getKey()).asDouble()).toArray();
      all.put(figure.getKey(), Median.upper(values));
    }
    var system =
        (com.sun.management.OperatingSystemMXBean) ManagementFactory.getOperatingSystemMXBean();
    long host = system.getTotalMemorySize();
    all.put("device", processor());
    all.put("processor", true);
    all.put("perNode", answers.size());
    all.put("memory", host / answers.size());
    all.put("host", host);
    all.put("busRate", all.path("memoryRate").asDouble() / 2);
    return all;
  }

  private static String processor() throws IOException {
    try (var lines = Files.lines(Path.of("/proc/cpuinfo"))) {
      return lines
          .filter(line -> line.startsWith("model name"))
          .map(line -> line.substring(line.indexOf(':') + 1).strip() + " core")
          .findFirst()
          .orElse("core");
    }
  }

  private static void delete(Path folder) throws IOException {
    try (Stream<Path> files = Files.list(folder)) {
      for (var file : files.toList()) {
        Files.deleteIfExists(file);
      }
    }
    Files.deleteIfExists(folder);
  }
}
