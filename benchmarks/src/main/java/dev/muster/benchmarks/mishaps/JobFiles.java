package dev.muster.benchmarks.mishaps;

import dev.muster.benchmarks.harness.Launch;
import dev.muster.benchmarks.harness.Resources;
import dev.muster.benchmarks.harness.ScratchFolder;
import dev.muster.protocol.run.RunFiles;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** The files of one run: the user's in {@code job}, and the host's cache and state beside it. */
record JobFiles(Path folder, Setup setup) {
  private static final String SCRIPT = "train.py";
  private static final int ROWS = 160;
  private static final int PROFILE_FORMAT = 3;

  Path job() {
    return folder.resolve("job");
  }

  /** Returns the text of each file before any edit. */
  Map<String, String> originals() throws IOException {
    var random = new Random(0);
    var rows =
        Stream.generate(() -> random.ints(4, -9, 10).mapToObj(number -> "" + number / 10.0))
            .limit(ROWS)
            .map(row -> row.collect(Collectors.joining(",", "", "\n")));
    return new TreeMap<>(
        Map.of(
            SCRIPT,
            Resources.text(JobFiles.class, setup.script),
            "task.py",
            Resources.text(JobFiles.class, "task.py"),
            "probe.py",
            Resources.text(JobFiles.class, "probe.py"),
            "config.json",
            "{\"steps\": " + Plan.STEPS + ", \"scale\": 1}\n",
            "data.csv",
            rows.collect(Collectors.joining())));
  }

  /** Writes the user's files, which also undoes every edit. */
  void write() throws IOException {
    Files.createDirectories(job().resolve("out"));
    for (var file : originals().entrySet()) {
      RunFiles.writeText(job().resolve(file.getKey()), file.getValue());
    }
  }

  void edit(Mishap.Kind kind) throws IOException {
    switch (kind) {
      case HARMLESS_EDIT -> {
        for (var name : originals().keySet()) {
          replace(name, "^", name.equals(SCRIPT) ? "# A note for later.\n" : "");
        }
      }
      case MISFITTING_EDIT -> replace("task.py", "WIDTH = 8", "WIDTH = 12");
      case FAILING_LOADS -> replace("task.py", "KEYS_RENAMED = False", "KEYS_RENAMED = True");
      case CHANGED_CONFIG -> replace("config.json", "\"scale\": 1", "\"scale\": 2");
      case CHANGED_DATA -> replace("data.csv", "0\\.", "1.");
      default -> throw new IllegalArgumentException("not an edit: " + kind);
    }
  }

  private void replace(String name, String pattern, String replacement) throws IOException {
    var file = job().resolve(name);
    RunFiles.writeText(file, Files.readString(file).replaceFirst(pattern, replacement));
  }

  /** Removes Muster's local files of a host. An import profile spares each rank its own imports. */
  void resetHost() throws IOException {
    for (var local : List.of("job/runs", "cache", "state")) {
      ScratchFolder.delete(folder.resolve(local));
    }
    var preload = Files.createDirectories(folder.resolve("cache/muster/preload"));
    RunFiles.write(
        preload.resolve("seed.json"),
        Map.of(
            "format", PROFILE_FORMAT, "modules", setup.imports(), "seconds", 20, "complete", true));
  }

  /** Completes a launcher's line with the script and its environment. */
  Launch complete(Launch launcher, Probe probe) {
    return launcher
        .with("--nproc-per-node", Plan.RANKS, SCRIPT)
        .with(setup.arguments)
        .env("PROBE_SOCKET", probe.socket())
        .env("XDG_CACHE_HOME", folder.resolve("cache"))
        .env("XDG_STATE_HOME", folder.resolve("state"))
        .env(Map.of("OMP_NUM_THREADS", "1", "GLOO_SOCKET_IFNAME", "lo", "HF_HUB_OFFLINE", "1"));
  }
}
