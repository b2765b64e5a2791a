package dev.muster.benchmarks.trainers;

import dev.muster.benchmarks.harness.Emulator;
import dev.muster.benchmarks.harness.Launch;
import dev.muster.benchmarks.harness.Processes;
import dev.muster.benchmarks.harness.Resources;
import dev.muster.benchmarks.harness.Wait;
import dev.muster.benchmarks.trainers.Timeline.Recovery;
import dev.muster.benchmarks.trainers.Timeline.Step;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * One run of two ranks, of which the second is killed halfway between two saves, again and again.
 *
 * @param every steps between two saves
 * @param between least time for which a process trains before it is killed
 * @param asyncMode the async mode of torchtitan's checkpointer
 */
public record KilledTrainer(
    LargeTrainer trainer, int every, int kills, Duration between, String asyncMode) {
  private static final Path RECIPES = Path.of("cli/src/test/resources/torchrun/background");
  private static final int CYCLES_MIN = 4;

  /** The measurements of a run. */
  public record Result(Timeline timeline, List<Recovery> recoveries) {}

  /** Muster takes snapshots, and the framework has no checkpoints of its own. */
  public Result underMuster(Path folder, int snapshotEvery) throws IOException {
    var launch =
        Launch.muster("run", "--run-dir", folder.resolve("run"))
            .with("-Dmuster.checkpoint.memory-every=" + snapshotEvery);
    return run(launch, trainer.program(0), folder);
  }

  /** The framework saves asynchronously. */
  public Result underTorchrun(Path folder) throws IOException {
    var launch =
        Launch.torchrun(trainer.python().toString())
            .with("--standalone")
            .env(Launch.UNSHARED_STORE)
            .env("SAVE_EVERY", every)
            .env("ASYNC_MODE", asyncMode);
    return run(launch, trainer.program(every), folder);
  }

  private Result run(Launch launch, List<String> program, Path folder) throws IOException {
    Files.createDirectories(folder);
    for (var script : List.of("timeline.py", "megatron_gpt.py", "titan_llama.py")) {
      Resources.copy(KilledTrainer.class, script, folder);
    }
    var log = folder.resolve("launcher.log");
    var launcher =
        launch
            .with("--nproc-per-node", 2, "--max-restarts", kills)
            .with(program)
            .under(List.of("" + Emulator.program(), "env", "PYTHON_EXEC=" + trainer.python()))
            .in(folder)
            .env("PYTHONPATH", Emulator.program().getParent().resolveSibling(RECIPES))
            .env("TORCHDYNAMO_DISABLE", 1) // the emulator runs no Triton
            .env("CUDA_DEVICE_MAX_CONNECTIONS", 1)
            .env("HF_HUB_OFFLINE", 1)
            .env("HF_HOME", folder.resolve("hf"))
            .env("XDG_CACHE_HOME", folder.resolve("cache"))
            .start(log);
    var limit = between.plusMinutes(5);
    var wait = Wait.every(Duration.ofMillis(50), limit).asLongAs(launcher::isAlive);
    var file = folder.resolve("timeline-1");
    var recoveries = new ArrayList<Recovery>();
    try {
      while (recoveries.size() < kills) {
        long pid = wait.first(() -> due(read(file))).orElseThrow(() -> failed(log)).pid();
        long killNs = System.nanoTime();
        Processes.kill(pid);
        recoveries.add(
            wait.first(() -> read(file).recovery(pid, killNs)).orElseThrow(() -> failed(log)));
      }
    } finally {
      Processes.killTree(launcher);
    }
    return new Result(read(file), recoveries);
  }

  private Optional<Step> due(Timeline timeline) {
    if (timeline.steps().isEmpty()) {
      return Optional.empty();
    }
    var last = timeline.steps().getLast();
    var first = timeline.firstOf(last.pid());
    boolean longEnough =
        last.endNs() - first.endNs() >= between.toNanos()
            && (first.number() > 1 || last.number() > (long) CYCLES_MIN * every);
    return Optional.of(last).filter(_ -> longEnough && last.number() % every == every / 2);
  }

  private static Timeline read(Path file) throws IOException {
    return Timeline.of(Files.exists(file) ? Files.readString(file) : "");
  }

  private IOException failed(Path log) {
    return new IOException(trainer + " has ended or stalled; see " + log);
  }
}
