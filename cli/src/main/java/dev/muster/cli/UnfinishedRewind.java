package dev.muster.cli;

import dev.muster.protocol.run.RunFolder;
import dev.muster.state.storage.Storages;
import java.io.IOException;
import java.nio.charset.StandardCharsets;

/**
 * The file that exists while a rewind changes a run. It keeps the run from starting, because half a
 * rewind would resume from a step that the user has not chosen.
 *
 * @param place the checkpoint location of a named run, and the run folder of any other
 */
record UnfinishedRewind(String place) {
  static final String FILE = "rewinding";

  void begin(long step) throws IOException {
    Storages.smallFiles(place).write(FILE, ("" + step).getBytes(StandardCharsets.UTF_8));
  }

  void end() throws IOException {
    Storages.smallFiles(place).delete(FILE);
  }

  boolean exists() throws IOException {
    return Storages.smallFiles(place).read(FILE).isPresent();
  }

  /** Refuses to resume a run without a name while its file exists. */
  static void requireNone(RunFolder folder) throws IOException {
    new UnfinishedRewind(folder.root().toString()).requireNone();
  }

  /** Refuses a start while the file exists. */
  void requireNone() throws IOException {
    var step = Storages.smallFiles(place).read(FILE);
    if (step.isPresent()) {
      var to = new String(step.get(), StandardCharsets.UTF_8).replaceAll("[^0-9]", "");
      throw UserError.usage(
          "nothing was started, because a rewind of the run has not finished; complete it with: "
              + CheckpointsRewindCommand.line(place, to));
    }
  }
}
