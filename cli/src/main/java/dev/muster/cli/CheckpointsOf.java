package dev.muster.cli;

import picocli.CommandLine.Parameters;

/** Whose checkpoints a command is about. */
final class CheckpointsOf {
  @Parameters(
      arity = "0..1",
      paramLabel = "RUN|FOLDER|URI",
      description =
          "Run id, run folder, checkpoint folder or s3://BUCKET/PREFIX. Default: the"
              + " newest run.")
  private String where;

  boolean isGiven() {
    return where != null;
  }

  /** The same as {@link #folder}, also for a run that has never written a checkpoint. */
  CheckpointFolder folderOrNothing() {
    return CheckpointFolder.of(where);
  }

  CheckpointFolder folder() {
    return CheckpointFolder.find(where);
  }
}
