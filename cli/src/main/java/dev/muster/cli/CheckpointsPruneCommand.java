package dev.muster.cli;

import dev.muster.cli.console.CheckpointTable;
import dev.muster.state.storage.Catalog;
import dev.muster.state.storage.SetAside;
import java.io.IOException;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/** {@code muster checkpoints prune}. */
@Command(
    name = "prune",
    description = "Delete the checkpoints that were set aside.",
    footer = {
      "",
      "Without --yes, only prints what would be deleted.",
      "",
      "Examples:",
      "  muster checkpoints prune llama",
      "  muster checkpoints prune llama --yes"
    })
final class CheckpointsPruneCommand implements Callable<Integer> {
  @Mixin private HelpOption help;
  @Mixin private CheckpointsOf where;
  @Spec private CommandSpec spec;

  @Option(names = "--yes", description = "Delete what is printed.")
  private boolean yes;

  @Override
  public Integer call() {
    var folder = where.folder();
    var out = spec.commandLine().getOut();
    try {
      var all = new Catalog(folder.storage()).listSetAside();
      long bytes = all.stream().mapToLong(SetAside::sizeBytes).sum();
      var steps = all.stream().map(SetAside::step).toList();
      out.println(CheckpointTable.setAside(all.size(), bytes) + ": steps " + steps);
      if (yes) {
        for (var checkpoint : all) {
          folder.storage().deleteSetAside(checkpoint);
        }
      }
      if (!all.isEmpty()) {
        out.println(yes ? "deleted" : "nothing was deleted; repeat the command with --yes");
      }
      return ExitCodes.SUCCESS;
    } catch (IOException e) {
      throw UserError.failed(
          "cannot delete what was set aside: place=%s cause=%s".formatted(folder.place(), e));
    }
  }
}
