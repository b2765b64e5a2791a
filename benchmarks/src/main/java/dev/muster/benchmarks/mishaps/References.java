package dev.muster.benchmarks.mishaps;

import dev.muster.benchmarks.harness.Launch;
import dev.muster.benchmarks.harness.Python;
import dev.muster.benchmarks.harness.ScratchFolder;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListMap;

/**
 * The weights that each script has after an undisturbed run under torchrun. They are kept in a
 * folder, for as long as the script's files and the libraries stay the same.
 */
final class References {
  private static final String PACKAGES = "torch transformers lightning accelerate";
  private static final Duration LIMIT = Duration.ofMinutes(10);

  private final Path folder;
  private final String python;
  private final String versions;
  private final Map<Path, Object> locks = new ConcurrentHashMap<>();

  References(Path folder, String python) throws IOException {
    this.folder = Files.createDirectories(folder);
    this.python = python;
    this.versions = Python.versions(python, PACKAGES);
  }

  String versions() {
    return versions;
  }

  /** Returns the digest of each rank. Thread-safe. */
  Map<Integer, String> of(JobFiles job) throws IOException {
    var inputs = List.of(python, versions, job.setup().arguments, job.originals()).toString();
    var file =
        folder.resolve(UUID.nameUUIDFromBytes(inputs.getBytes(StandardCharsets.UTF_8)) + ".txt");
    synchronized (locks.computeIfAbsent(file, _ -> new Object())) {
      if (!Files.exists(file)) {
        Files.write(file, underTorchrun(job.setup()).values());
      }
      var digests = new TreeMap<Integer, String>();
      Files.readAllLines(file).forEach(digest -> digests.put(digests.size(), digest));
      return digests;
    }
  }

  private Map<Integer, String> underTorchrun(Setup setup) throws IOException {
    var digests = new ConcurrentSkipListMap<Integer, String>();
    try (var scratch = ScratchFolder.in(folder);
        var probe = new Probe(call -> note(call, digests))) {
      var files = new JobFiles(scratch.path(), setup);
      files.write();
      var torchrun =
          Launch.torchrun(python)
              .with("--master-addr", "127.0.0.1", "--master-port", Launch.freePort());
      files
          .complete(torchrun, probe)
          .env("PYTHONPATH", Path.of(System.getProperty("muster.home"), "python").toAbsolutePath())
          .in(files.job())
          .run(LIMIT);
    }
    if (digests.size() != Plan.RANKS) {
      throw new IOException(setup.script + " has exported only " + digests + " under torchrun");
    }
    return digests;
  }

  private static Probe.Answer note(Probe.Call call, Map<Integer, String> digests) {
    if (call.place().equals(Probe.RESULT)) {
      digests.put(call.rank(), call.digest());
    }
    return Probe.Answer.AT_ONCE;
  }
}
