package dev.muster.cli;

import dev.muster.state.storage.Catalog;
import dev.muster.state.storage.Storages;
import dev.muster.worker.host.Rewind;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.Optional;
import java.util.regex.Pattern;

/**
 * The file that exists while a rewind changes a run. The next start completes that rewind, because
 * half a rewind would resume from a step that the user has not chosen.
 *
 * @param place the checkpoint location of a named run, or the run folder of an unnamed run
 */
record UnfinishedRewind(String place) {
  static final String FILE = "rewinding";

  /** The step, and the series of a checkpoint that returns. */
  private static final Pattern CONTENT = Pattern.compile("([0-9]{1,18})(?: (\\S+))?");

  void begin(Rewind rewind) throws IOException {
    var text = rewind.step() + rewind.returning().map(each -> " " + each.series()).orElse("");
    Storages.smallFiles(place).write(FILE, text.getBytes(StandardCharsets.UTF_8));
  }

  void end() throws IOException {
    Storages.smallFiles(place).delete(FILE);
  }

  boolean exists() throws IOException {
    return Storages.smallFiles(place).read(FILE).isPresent();
  }

  /**
   * Returns what is left of the rewind; nothing if the rewind has finished.
   *
   * @param checkpoints the folder or URI of the run's checkpoints
   */
  Optional<Rewind> rest(String checkpoints) throws IOException {
    var content = Storages.smallFiles(place).read(FILE);
    if (content.isEmpty()) {
      return Optional.empty();
    }
    var fields = CONTENT.matcher(new String(content.get(), StandardCharsets.UTF_8));
    if (!fields.matches()) {
      throw UserError.usage(
          "nothing was started, because a rewind of the run has not finished, and names no step;"
              + " repeat it: "
              + CheckpointsRewindCommand.line(place, "STEP"));
    }
    long step = Long.parseLong(fields.group(1));
    var returning =
        new Catalog(Storages.open(checkpoints))
            .listSetAside().stream()
                .filter(each -> each.step() == step && each.series().equals(fields.group(2)))
                .findFirst();
    return Optional.of(new Rewind(checkpoints, step, returning));
  }
}
