package dev.muster.cli.process;

import dev.muster.protocol.run.ParentFile;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.worker.process.ProcessMemory;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/** The processes on this machine from which a run's ranks are forked. */
public final class ForkParents {
  private ForkParents() {}

  /**
   * One fork parent.
   *
   * @param sharedBytes memory that it shares with ranks
   * @param ownBytes its private memory
   */
  public record Row(String node, long pid, long sharedBytes, long ownBytes) {}

  /** Returns the run's live fork parents, sorted by node. */
  public static List<Row> of(RunFolder folder) throws IOException {
    var rows = new ArrayList<Row>();
    if (!Files.isDirectory(folder.agents())) {
      return rows;
    }
    try (var files = Files.newDirectoryStream(folder.agents(), "*" + RunFolder.PARENT_SUFFIX)) {
      for (var file : files) {
        row(file).ifPresent(rows::add);
      }
    }
    rows.sort((a, b) -> a.node().compareTo(b.node()));
    return rows;
  }

  private static Optional<Row> row(Path file) {
    try {
      return RunFiles.read(file, ParentFile.class)
          .filter(Pids::lives)
          .flatMap(parent ->
              ProcessMemory.of(parent.pid())
                  .map(memory ->
                      new Row(
                          parent.node(), parent.pid(), memory.sharedBytes(), memory.ownBytes())));
    } catch (IOException damaged) {
      return Optional.empty();
    }
  }
}
