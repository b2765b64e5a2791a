package dev.muster.worker.host;

import dev.muster.protocol.job.JavaClass;
import java.nio.file.Path;
import java.util.List;

/**
 * What an agent's own installation brings for the workers: jobs do not say where it lies, so that
 * they outlive it and mean the same on every host.
 *
 * @param trainer program and arguments of a job that names none; empty: there is none
 * @param python folder of the Python package; null: there is none
 */
public record InstalledDefaults(List<String> trainer, Path python) {
  public static final InstalledDefaults NOTHING = new InstalledDefaults(List.of(), null);

  /** What is run for {@code command}. */
  List<String> command(List<String> command) {
    return command.isEmpty()
        ? trainer
        : JavaClass.of(command).map(ofUser -> ofUser.like(trainer)).orElse(command);
  }
}
