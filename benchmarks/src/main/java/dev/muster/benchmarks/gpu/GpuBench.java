package dev.muster.benchmarks.gpu;

import static dev.muster.benchmarks.harness.Figures.format;

import com.fasterxml.jackson.databind.JsonNode;
import dev.muster.benchmarks.recovery.RecoveryTable;
import dev.muster.cli.process.BenchRun;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunState;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/**
 * What of Muster and PyTorch works on this machine's GPU, and how fast: several ranks on one device
 * train, are killed and recover; snapshots of its memory; groups made, cut and made anew. Without a
 * GPU the same on the CPU, as a stand-in. One thread.
 */
public final class GpuBench {
  private static final int NCCL_SHARES_GPUS = 230; // 2.30, with the variable below
  private static final String SHARING = "NCCL_MULTI_RANK_GPU_ENABLE";
  private static final String ROW = "%-34s %s";
  private static final int STEPS_BETWEEN_KILLS = 25;

  /** All of it ends within eight minutes, whatever hangs. */
  private static final long PROBE_SECONDS = 60;

  private static final long TRAINING_SECONDS = 80;
  private static final long SNAPSHOTS_SECONDS = 60;
  private static final long GROUPS_SECONDS = 45;

  /** A stand-in may take longer than the GPU that it stands for. */
  private static final int PATIENCE_OF_CPU = 4;

  private final Plan plan;
  private final Path folder;
  private final Consumer<String> say;
  private Scripts scripts;
  private JsonNode machine;
  private boolean good = true;

  /**
   * What is to be measured.
   *
   * @param ranks that share the device
   * @param kills under each backend
   * @param mib size of the state in a snapshot, in MiB; 0: as the device allows
   */
  public record Plan(String python, int ranks, int kills, int mib) {}

  /**
   * A measurement that has not begun.
   *
   * @param folder new, for all that is written
   * @param say takes the lines of the table
   */
  public GpuBench(Plan plan, Path folder, Consumer<String> say) {
    this.plan = plan;
    this.folder = folder;
    this.say = say;
    this.scripts = new Scripts(plan.python(), folder, Map.of());
  }

  /** Whether all that this machine can do was done. */
  public boolean measure() throws IOException {
    machine = scripts.result("machine.py", PROBE_SECONDS);
    row(
        "device",
        gpu()
            ? machine.get("gpus").asInt()
                + " x "
                + machine.get("device").asText()
                + (emulated() ? ": emulated, not a GPU, so no time is shown" : "")
            : "CPU stand-in, not a GPU: " + machine.get("device").asText());
    row("PyTorch", versions());
    if (shares()) {
      scripts = new Scripts(plan.python(), folder, Map.of(SHARING, "1"));
    }
    for (var backend : backends()) {
      part(backend + ": training", () -> train(backend));
      part(backend + ": groups", () -> groups(backend));
    }
    if (gpu() && !backends().contains("nccl")) {
      part("nccl: groups", () -> groups("nccl"));
      row("nccl: training", "skipped: several ranks on one GPU take NCCL 2.30 or newer");
    }
    part("snapshots", this::snapshots);
    return good;
  }

  private interface Part {
    void run() throws IOException;
  }

  private void part(String name, Part part) {
    try {
      part.run();
    } catch (IOException e) {
      good = false;
      row(name, "FAILED: " + e.getMessage());
    }
  }

  private void row(String name, String text) {
    say.accept(format(ROW, name, text));
  }

  private long limit(long seconds) {
    return realGpu() ? seconds : seconds * PATIENCE_OF_CPU;
  }

  private boolean gpu() {
    return machine.get("gpus").asInt() > 0;
  }

  private boolean emulated() {
    return machine.get("device").asText().equals("Emulated GPU");
  }

  private boolean realGpu() {
    return gpu() && !emulated();
  }

  private String versions() {
    var nccl = new ArrayList<String>();
    machine.get("nccl").forEach(part -> nccl.add(part.asText()));
    return machine.get("torch").asText()
        + (gpu() ? ", CUDA " + machine.get("cuda").asText() : "")
        + (nccl.isEmpty() ? "" : ", NCCL " + String.join(".", nccl));
  }

  private boolean shares() {
    var nccl = machine.get("nccl");
    return nccl.size() > 1 && nccl.get(0).asInt() * 100 + nccl.get(1).asInt() >= NCCL_SHARES_GPUS;
  }

  /** Returns the backends that work for the plan's number of ranks on this machine. */
  private List<String> backends() {
    boolean own = machine.get("gpus").asInt() >= plan.ranks();
    return gpu() && (own || shares()) ? List.of("gloo", "nccl") : List.of("gloo");
  }

  private void train(String backend) throws IOException {
    final var entries = folder.resolve(backend + "-entries.jsonl");
    final int steps = STEPS_BETWEEN_KILLS * (plan.kills() + 1);
    var words = new ArrayList<>(List.of("--elastic", "--nproc-per-node=" + plan.ranks()));
    for (int kill = 1; kill <= plan.kills(); kill++) {
      words.add("--fail=rank=" + kill % plan.ranks() + "@step=" + kill * STEPS_BETWEEN_KILLS);
    }
    scripts
        .environment()
        .forEach((name, value) -> words.add("-Dmuster.worker.environment." + name + "=" + value));
    words.addAll(List.of(plan.python(), "-u", scripts.script("gpt.py").toString(), backend));
    words.addAll(
        List.of("" + steps, realGpu() ? "512" : "64", realGpu() ? "8" : "2", "" + entries));
    var run = BenchRun.start(folder.resolve(backend + "-run"), words);
    var result = awaited(run);
    row(
        backend + ": GPT in bf16",
        format(
            "%d ranks on one device, %d steps, loss %.2f (5.55 knows nothing), each sample once:"
                + " %s",
            plan.ranks(),
            result.steps(),
            result.finalLoss(),
            result.samples().exactlyOnce() ? "yes" : "NO"));
    survivors(backend, entries);
    if (!emulated()) {
      say.accept(RecoveryTable.header());
      RecoveryTable.rows(plan.ranks(), result.recoveries()).forEach(say);
    }
    good &= result.samples().exactlyOnce() && result.recoveries().size() >= plan.kills();
  }

  private Result awaited(BenchRun run) throws IOException {
    try {
      return run.await(TimeUnit.SECONDS.toNanos(limit(TRAINING_SECONDS)))
          .filter(result -> result.state() == RunState.SUCCEEDED)
          .orElseThrow(() -> new IOException("the run did not succeed, see " + run.log()));
    } catch (InterruptedException e) {
      run.stop();
      throw new IOException("interrupted", e);
    }
  }

  /** Reports how many surviving ranks kept their device state when they joined a new group. */
  private void survivors(String backend, Path entries) throws IOException {
    var again = Scripts.lines(entries).stream().filter(e -> e.get("again").asBoolean()).toList();
    long kept = again.stream().filter(entry -> entry.get("kept").asBoolean()).count();
    row(
        backend + ": survivors",
        kept
            + " of "
            + again.size()
            + " went on with their process and what they had on "
            + (gpu() ? "the GPU" : "the device"));
    good &= kept == again.size() && kept > 0;
  }

  private void groups(String backend) throws IOException {
    int ranks = backends().contains(backend) ? plan.ranks() : 1;
    var ms = scripts.result("communicators.py", limit(GROUPS_SECONDS), backend, ranks, 5);
    if (emulated()) {
      row(backend + ": a group of " + ranks, "made, cut and made again");
      return;
    }
    row(
        backend + ": a group of " + ranks,
        format(
            "made in %.0f ms, made anew in %.0f ms%s",
            ms.get("first").asDouble(),
            ms.get("anew").asDouble(),
            ms.has("cut")
                ? format(", cut while a rank is missing in %.1f ms", ms.get("cut").asDouble())
                : ""));
  }

  private void snapshots() throws IOException {
    int mib = plan.mib() > 0 ? plan.mib() : realGpu() ? 2048 : 64;
    var disk = Files.createDirectories(folder.resolve("saved"));
    var seconds =
        scripts.result("snapshots.py", limit(SNAPSHOTS_SECONDS), mib, realGpu() ? 5 : 3, disk);
    if (emulated()) {
      row("snapshot of " + mib + " MiB", "saved");
      return;
    }
    var names =
        Map.of("muster", "a step waits", "copy", gpu() ? "cudaMemcpy, pinned" : "plain copy");
    seconds
        .properties()
        .forEach(way ->
            row(
                "snapshot of " + mib + " MiB",
                format(
                    "%-20s %8.1f ms %7.2f GB/s",
                    names.getOrDefault(way.getKey(), way.getKey()),
                    way.getValue().asDouble() * 1e3,
                    mib * 1.048576e-3 / way.getValue().asDouble())));
  }
}
