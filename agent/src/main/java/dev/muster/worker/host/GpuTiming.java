package dev.muster.worker.host;

import dev.muster.os.UserEnvironment;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.message.ToMaster.GpuTime;
import dev.muster.protocol.message.ToMaster.GpusChecked;
import dev.muster.worker.agent.AgentAction;
import dev.muster.worker.agent.AgentEvent;
import dev.muster.worker.process.ExternalCommand;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Times this node's GPUs in a process of the job's Python ({@code muster/_preflight/gpus.py}). The
 * process is killed as soon as a rank begins a step, which then needs the GPUs and their memory.
 */
final class GpuTiming {
  private static final Logger LOG = LoggerFactory.getLogger(GpuTiming.class);
  private static final long LOOK_MS = 50;
  private static final long LIMIT_NS = TimeUnit.MINUTES.toNanos(3);

  private final NodeId node;
  private final Path python;
  private final BooleanSupplier ranksStep;
  private final Executor thread =
      Executors.newSingleThreadExecutor(Thread.ofVirtual().name("gpu-timing").factory());
  private GpusChecked newest; // null before the first; belongs to the thread

  /** Takes the folder of Muster's Python package, which may be null. */
  GpuTiming(NodeId node, Path python, BooleanSupplier ranksStep) {
    this.node = node;
    this.python = python;
    this.ranksStep = ranksStep;
  }

  /** Returns at once. A node that cannot time its GPUs does not answer. */
  void begin(AgentAction.TimeGpus order, Consumer<AgentEvent> sink) {
    thread.execute(() -> {
      var result = order.again() || newest == null ? measure(order.job()) : Optional.of(newest);
      result.ifPresent(times -> {
        newest = times;
        sink.accept(new AgentEvent.GpusTimed(times));
      });
    });
  }

  private Optional<GpusChecked> measure(JobSpec job) {
    var program = job.worker().command().stream().findFirst().orElse("");
    if (python == null || !program.matches("(.*/)?python[0-9.]*") || !hasSharedGpus()) {
      return Optional.empty();
    }
    try {
      var output = Files.createTempFile("muster-gpus", ".txt");
      try {
        return run(program, job, output)
            ? parse(node, Files.readAllLines(output))
            : Optional.empty();
      } finally {
        Files.deleteIfExists(output);
      }
    } catch (IOException | InterruptedException e) {
      LOG.info("the GPUs were not timed: cause={}", e.toString());
      return Optional.empty();
    }
  }

  /** In an exclusive compute mode, the check would take a GPU away from its rank. */
  private static boolean hasSharedGpus() {
    var tool = ExternalCommand.find("nvidia-smi");
    try {
      return tool.isEmpty()
          ? Files.exists(Path.of("/dev/kfd"))
          : !ExternalCommand.run(
                  List.of("" + tool.get(), "--query-gpu=compute_mode", "--format=csv"))
              .text()
              .contains("Exclusive");
    } catch (IOException e) {
      return false;
    }
  }

  /** Returns whether the process has ended by itself, and without an error. */
  private boolean run(String program, JobSpec job, Path output)
      throws IOException, InterruptedException {
    if (ranksStep.getAsBoolean()) {
      return false;
    }
    var script = python.resolve("muster/_preflight/gpus.py").toString();
    var builder =
        new ProcessBuilder(
                program,
                "-c",
                "import runpy, sys; runpy.run_path(sys.argv[1], None, '__main__')",
                script)
            .redirectOutput(output.toFile())
            .redirectErrorStream(true);
    UserEnvironment.restore(builder.environment());
    builder.environment().remove("MUSTER_TOKEN");
    builder.environment().putAll(job.worker().environment());
    var process = builder.start();
    try {
      process.getOutputStream().close();
      long beganNs = System.nanoTime();
      while (!process.waitFor(LOOK_MS, TimeUnit.MILLISECONDS)) {
        if (ranksStep.getAsBoolean() || System.nanoTime() - beganNs > LIMIT_NS) {
          LOG.info("the GPUs were not timed: training has begun, or the check took too long");
          return false;
        }
      }
      if (process.exitValue() != 0) {
        var words = Files.readString(output).strip().lines().reduce((_, last) -> last).orElse("");
        LOG.info("the GPUs were not timed: exit={} error={}", process.exitValue(), words);
      }
      return process.exitValue() == 0;
    } finally {
      process.destroyForcibly();
    }
  }

  /** Libraries print lines of their own between those of the check. */
  static Optional<GpusChecked> parse(NodeId node, List<String> lines) {
    var gpus = new ArrayList<GpuTime>();
    long allReduceNs = 0;
    for (var line : lines) {
      var words = line.split(" ", 6);
      if (line.matches("gpu \\d{1,4} \\S+ \\d{1,18} [01] .+")) {
        var uuid = words[2].equals("-") ? "" : "GPU-" + words[2];
        int index = Integer.parseInt(words[1]);
        gpus.add(
            new GpuTime(index, uuid, words[5], Long.parseLong(words[3]), words[4].equals("1")));
      } else if (line.matches("all-reduce \\d{1,18}")) {
        allReduceNs = Long.parseLong(words[1]);
      }
    }
    return gpus.isEmpty()
        ? Optional.empty()
        : Optional.of(new GpusChecked(node, gpus, allReduceNs));
  }
}
