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
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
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
 * check holds a lock, for which a rank waits before it starts CUDA ({@code muster_gpus.py}), and it
 * does not begin once a rank has that lock. A program without that hook ends the check by its first
 * step.
 */
final class GpuTiming {
  private static final Logger LOG = LoggerFactory.getLogger(GpuTiming.class);
  private static final long POLL_MS = 100;
  private static final long LIMIT_NS = TimeUnit.MINUTES.toNanos(3);

  private final NodeId node;
  private final Path python;
  private final Path lock;
  private final BooleanSupplier ranksStep;
  private final Executor thread =
      Executors.newSingleThreadExecutor(Thread.ofVirtual().name("gpu-timing").factory());
  private GpusChecked newest; // null before the first check; used only by that thread

  /** Takes the folder of Muster's Python package, which may be null, and the workers' socket. */
  GpuTiming(NodeId node, Path python, Path socket, BooleanSupplier ranksStep) {
    this.lock = Path.of(socket + ".gpus");
    this.node = node;
    this.python = python;
    this.ranksStep = ranksStep;
  }

  /** Returns at once. A node that cannot time its GPUs does not answer. */
  void begin(AgentAction.TimeGpus order, Consumer<AgentEvent> sink) {
    thread.execute(() -> {
      var result = newest == null ? measure(order.job()) : Optional.of(newest);
      result.ifPresent(times -> {
        newest = times;
        sink.accept(new AgentEvent.GpusTimed(times));
      });
    });
  }

  private Optional<GpusChecked> measure(JobSpec job) {
    var program = job.worker().command().stream().findFirst().orElse("");
    if (python == null || !program.matches("(.*/)?python[0-9.]*") || !hasGpus()) {
      return Optional.empty();
    }
    try (var file = FileChannel.open(lock, StandardOpenOption.CREATE, StandardOpenOption.WRITE)) {
      if (file.tryLock() == null || ranksStep.getAsBoolean() || isAnyExclusive()) {
        LOG.info("the GPUs were not timed: the GPUs are in use, or a GPU is in exclusive mode");
        return Optional.empty();
      }
      return measureAlone(program, job);
    } catch (IOException | InterruptedException e) {
      LOG.info("the GPUs were not timed: cause={}", e.toString());
      return Optional.empty();
    }
  }

  private Optional<GpusChecked> measureAlone(String program, JobSpec job)
      throws IOException, InterruptedException {
    var output = Files.createTempFile("muster-gpus", ".txt");
    try (var others = new OtherGpuUsers()) {
      others.look(0);
      var times =
          run(program, job, output, others)
              ? parse(node, Files.readAllLines(output))
              : Optional.<GpusChecked>empty();
      if (times.stream()
          .flatMap(check -> check.gpus().stream())
          .anyMatch(gpu -> others.wereOn(gpu.uuid()))) {
        LOG.warn("the times of this node's GPUs are discarded: another process has used one");
        return Optional.empty();
      }
      return times;
    } finally {
      Files.deleteIfExists(output);
    }
  }

  private static boolean hasGpus() {
    return ExternalCommand.find("nvidia-smi").isPresent() || Files.exists(Path.of("/dev/kfd"));
  }

  /**
   * In exclusive mode, the check would take a GPU away from a program that does not wait for the
   * lock.
   */
  private static boolean isAnyExclusive() throws IOException {
    var tool = ExternalCommand.find("nvidia-smi");
    return tool.isPresent()
        && ExternalCommand.run(List.of("" + tool.get(), "--query-gpu=compute_mode", "--format=csv"))
            .text()
            .contains("Exclusive");
  }

  /** Returns whether the process has ended by itself, and without an error. */
  private boolean run(String program, JobSpec job, Path output, OtherGpuUsers others)
      throws IOException, InterruptedException {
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
      while (!process.waitFor(POLL_MS, TimeUnit.MILLISECONDS)) {
        others.look(1);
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
      process.destroyForcibly().waitFor(10, TimeUnit.SECONDS); // until then it has GPU memory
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
