package dev.muster.cli.check;

import dev.muster.cli.process.JavaCommand;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;

/** A run of {@code muster check}, which is tied to no job's rendezvous, storage or list of runs. */
record ScratchRun(Path root) implements AutoCloseable {
  static ScratchRun create() throws IOException {
    return new ScratchRun(Files.createTempDirectory("muster-check-"));
  }

  RunFolder folder() {
    return new RunFolder(root.resolve(root.getFileName()));
  }

  /**
   * Returns its command.
   *
   * @param words further flags of {@code muster run}, and the script
   */
  ProcessBuilder command(List<String> words, JobPython python) {
    var line = new ArrayList<>(List.of("run", "--standalone", "--run-dir=" + folder().root()));
    line.addAll(List.of("--max-restarts=0", "--preemption-notices=none"));
    line.addAll(words);
    var builder = new ProcessBuilder(JavaCommand.service(line.toArray(String[]::new)));
    var environment = builder.environment();
    environment.putAll(python.environment());
    environment.keySet().removeIf(name -> name.matches("PET_.*|MUSTER_(TOKEN|LAUNCH)"));
    environment.put("PYTHON_EXEC", python.interpreter());
    environment.put("XDG_CONFIG_HOME", root.toString());
    environment.put("XDG_STATE_HOME", root.toString());
    return builder;
  }

  /** Also removes the snapshots that a run keeps for its resume. */
  @Override
  public void close() throws IOException {
    for (var top : List.of(folder().shared(), root)) {
      if (Files.isDirectory(top)) {
        try (var files = Files.walk(top)) {
          files.sorted(Comparator.reverseOrder()).forEach(file -> file.toFile().delete());
        }
      }
    }
  }
}
