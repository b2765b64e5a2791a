package dev.muster.master.wiring;

import dev.muster.master.job.state.JobConfig;
import dev.muster.state.storage.Catalog;
import dev.muster.state.storage.Storages;
import java.io.IOException;

/**
 * What the first leader of a journal requires of the checkpoint storage. A run would otherwise
 * replace or prune checkpoints that are not its own.
 */
final class CheckpointPlace {
  private CheckpointPlace() {}

  /** A new run requires a place without checkpoints. */
  static void requireEmpty(JobConfig config) throws IOException {
    var place = config.job().checkpoint().folder();
    if (!place.isEmpty() && !Storages.open(place).steps().isEmpty()) {
      throw new IOException(
          "checkpoints of another run are here: place=" + place + "; name an empty place");
    }
  }

  /** A round of a named run requires that the checkpoints have the run's name. */
  static void requireOwn(JobConfig config) throws IOException {
    var place = config.job().checkpoint().folder();
    if (place.isEmpty()) {
      return;
    }
    for (var newest : new Catalog(Storages.open(place)).manifests(1).readable()) {
      if (!newest.run().equals(config.run().name())) {
        throw new IOException(
            ("checkpoints of another run are here: place=%s run=%s; resume them with --name %s,"
                    + " or name an empty place")
                .formatted(place, newest.run(), newest.run()));
      }
    }
  }
}
