package dev.muster.cli.process;

import dev.muster.cli.ExitCodes;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunState;
import dev.muster.worker.checkpoint.storage.Storages;
import java.io.IOException;
import java.nio.file.Files;

/**
 * Checks that the checkpoint which a result names still exists. Scripts may work for a long time
 * after their last step, and the master does not see the storage.
 */
final class FinalCheckpoint {
  private final RunFolder folder;
  private final String place;

  /**
   * Of one run.
   *
   * @param named the job's checkpoint folder or URI; empty: the default in the run folder
   */
  FinalCheckpoint(RunFolder folder, String named) {
    this.folder = folder;
    this.place = named.isEmpty() ? folder.checkpoints().toString() : named;
  }

  /** The result as it is, or as a failure without that checkpoint, also in {@code result.json}. */
  Result verify(Result result) throws IOException {
    boolean promised = result.state() == RunState.SUCCEEDED && result.checkpointStep() > 0;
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
            result.overhead());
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
