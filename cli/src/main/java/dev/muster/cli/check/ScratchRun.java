package dev.muster.cli.check;

import dev.muster.cli.process.JavaCommand;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;

/** A run of {@code muster check}, which is tied to no job's rendezvous, storage or list of runs. */
record ScratchRun(Path root) implements AutoCloseable {
  static ScratchRun create() throws IOException {
    return new ScratchRun(Files.createTempDirectory("muster-check-"));
  }

  RunFolder folder() {
    return new RunFolder(root.resolve(root.getFileName()));
  }

  /**
   * Returns the command of a run on this node alone.
   *
   * @param words further flags of {@code muster run}, and the script
   */
  ProcessBuilder command(List<String> words, JobPython python) {
    var builder =
        onNodes(Stream.concat(Stream.of("--standalone"), words.stream()).toList(), python);
    builder.environment().keySet().removeIf(name -> name.matches("MUSTER_(TOKEN|LAUNCH)"));
    builder.environment().put("XDG_CONFIG_HOME", root.toString());
    return builder;
  }

  /** Returns the command of one node of a named run, which keeps the user's token. */
  ProcessBuilder onNodes(List<String> words, JobPython python) {
    var line = new ArrayList<>(List.of("run", "--run-dir=" + folder().root()));
    line.addAll(List.of("--max-restarts=0", "--preemption-notices=none"));
    line.addAll(words);
    return muster(line, python);
  }

  ProcessBuilder muster(List<String> line, JobPython python) {
    var builder = new ProcessBuilder(JavaCommand.service(line.toArray(String[]::new)));
    var environment = builder.environment();
    environment.putAll(python.environment());
    environment.keySet().removeIf(name -> name.startsWith("PET_"));
    var interpreter = python.interpreter(); // the run may have another working folder
    environment.put(
        "PYTHON_EXEC",
        interpreter.contains("/") ? "" + Path.of(interpreter).toAbsolutePath() : interpreter);
    environment.put("XDG_STATE_HOME", root.toString());
    return builder;
  }

  /** Returns the files at any depth whose names match. */
  List<Path> files(String pattern) throws IOException {
    try (var files = Files.walk(root)) {
      return files.filter(file -> file.getFileName().toString().matches(pattern)).toList();
    }
  }

  /** Also removes the snapshots that a run keeps for its resume. */
  @Override
  public void close() throws IOException {
    var nodes = folder().root().resolve("nodes"); // of a named run
    for (var id : Files.isDirectory(nodes) ? files("run-id") : List.<Path>of()) {
      delete(new RunFolder(id.getParent()).shared());
    }
    delete(folder().shared());
    delete(root);
  }

  static void delete(Path top) throws IOException {
    if (Files.isDirectory(top)) {
      try (var files = Files.walk(top)) {
        files.sorted(Comparator.reverseOrder()).forEach(file -> file.toFile().delete());
      }
    }
  }
}
