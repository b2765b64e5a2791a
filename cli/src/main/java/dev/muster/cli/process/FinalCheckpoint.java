package dev.muster.cli.process;

import static java.nio.file.StandardOpenOption.APPEND;
import static java.nio.file.StandardOpenOption.CREATE;

import dev.muster.cli.ExitCodes;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunState;
import dev.muster.state.storage.Catalog;
import dev.muster.state.storage.History;
import dev.muster.state.storage.Retention;
import dev.muster.state.storage.Storages;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;

/**
 * Checks that the checkpoint with the final state of managed workers still exists. Scripts may work
 * for a long time after their last step, and the master does not see the storage. Any other
 * checkpoint only served recoveries, so a success does not depend on it. After a success the newest
 * checkpoint is the only one that stays, unless the user has asked for more.
 */
final class FinalCheckpoint {
  static final String LOGGER_NOTES = ".muster-loggers"; // as in muster._loggers.process

  private final RunFolder folder;
  private final JobSpec.Checkpoint settings;
  private final boolean managed;
  private final String place;

  FinalCheckpoint(RunFolder folder, JobSpec.Checkpoint settings, boolean managed) {
    this.managed = managed;
    this.folder = folder;
    this.settings = settings;
    this.place = settings.folder().isEmpty() ? folder.checkpoints().toString() : settings.folder();
  }

  /** Returns the verified result, after deleting the files that a successful run does not need. */
  Result conclude(Result written) throws IOException {
    var result = verify(written);
    if (result.state() == RunState.SUCCEEDED) {
      deleteLoggerNotes();
      boolean isDefault =
          settings.keepLast() == JobSpec.Checkpoint.AUTO
              && folder.isDefaultForCheckpoints(settings.folder());
      // A result in doubt may have to be rewound.
      if (isDefault && result.inDoubt().isEmpty()) {
        deleteOlderCheckpoints(result.checkpointStep());
      }
    }
    return result;
  }

  /** Only a recovery reads the loggers' notes. */
  private void deleteLoggerNotes() {
    try {
      LeftoverSnapshots.delete(folder.root().resolve(LOGGER_NOTES), _ -> true);
      if (!Storages.remote(place)) {
        LeftoverSnapshots.delete(Path.of(place, LOGGER_NOTES), _ -> true);
      }
    } catch (IOException | UncheckedIOException undeletable) {
      // That costs space, not the result.
    }
  }

  private void deleteOlderCheckpoints(long promised) {
    try {
      var storage = Storages.open(place);
      storage.removeUncommitted(Long.MAX_VALUE);
      var catalog = new Catalog(storage);
      if (catalog.list().stream().allMatch(entry -> promised <= 0 || entry.step() <= promised)) {
        for (var each : catalog.prune(new Retention(1, settings.keepEvery()), History.WHOLE, 0)) {
          var line =
              "%s retention deletes a checkpoint: step=%d reason=the run has succeeded%n"
                  .formatted(Instant.now(), each.step());
          Files.writeString(folder.masterLog(), line, CREATE, APPEND);
        }
      }
    } catch (IOException undeletable) {
      // That costs space, not the result.
    }
  }

  /** Returns the result, or writes and returns a failure if the final checkpoint is missing. */
  private Result verify(Result result) throws IOException {
    boolean isFinal = result.checkpointStep() > 0 && result.checkpointStep() >= result.steps();
    boolean promised = managed && isFinal && result.state() == RunState.SUCCEEDED;
    if (!promised || !gone(result.checkpointStep())) {
      return result;
    }
    var corrected =
        new Result(
            RunState.FAILED,
            ExitCodes.FAILED,
            "%s, but the checkpoint of step %d is no longer in %s: it was deleted or moved after"
                    .formatted(result.reason(), result.checkpointStep(), place)
                + " the ranks had saved it; put it back, or train again",
            result.steps(),
            result.generations(),
            result.finalLoss(),
            result.parametersDigest(),
            result.report(),
            result.samples(),
            result.firstCause(),
            result.recoveries(),
            0,
            result.drains(),
            result.anomalies(),
            result.anomalyCounts(),
            result.inDoubt(),
            result.overhead(),
            result.standing());
    Files.createDirectories(folder.root());
    RunFiles.write(folder.result(), corrected);
    return corrected;
  }

  /** Only the agents may have credentials for an object store. */
  private boolean gone(long step) {
    try {
      return !Storages.remote(place) && Storages.open(place).files(step).isEmpty();
    } catch (IOException unreadable) {
      return false;
    }
  }
}
