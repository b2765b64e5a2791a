package dev.muster.cli;

import dev.muster.state.storage.Catalog;
import dev.muster.state.storage.Mark;
import java.io.IOException;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/** {@code muster checkpoints keep}. */
@Command(
    name = "keep",
    description = "Mark a checkpoint, so that neither retention nor prune deletes it.",
    footer = {
      "",
      "Examples:",
      "  muster checkpoints keep llama --step 12000",
      "  muster checkpoints keep llama --step 12000 --undo"
    })
final class CheckpointsKeepCommand implements Callable<Integer> {
  @Mixin private HelpOption help;
  @Mixin private CheckpointsOf where;
  @Spec private CommandSpec spec;

  @Option(
      names = "--step",
      paramLabel = "N",
      description = "Step of the checkpoint. Default: the newest.")
  private Long step;

  @Option(names = "--undo", description = "Remove the checkpoint's marks.")
  private boolean undo;

  @Override
  public Integer call() {
    var folder = where.folder();
    try {
      long chosen = step == null ? new Catalog(folder.storage()).newestStep() : step;
      folder.requireComplete(chosen);
      folder.storage().mark(chosen, Mark.USER, !undo);
      if (undo) {
        folder.storage().mark(chosen, Mark.BEFORE_CHANGE, false);
      }
      folder.requireComplete(chosen); // the retention of a running job may have been faster
      var line =
          undo
              ? "step %d is left to retention"
              : "step %d is kept until you repeat this with --undo";
      spec.commandLine().getOut().println(line.formatted(chosen));
      return ExitCodes.SUCCESS;
    } catch (IOException e) {
      throw UserError.failed(
          "cannot mark the checkpoint: place=%s cause=%s".formatted(folder.place(), e));
    }
  }
}
