package dev.muster.cli;

import dev.muster.cli.console.CheckpointTable;
import dev.muster.state.storage.Catalog;
import dev.muster.state.storage.CheckpointReader;
import dev.muster.state.storage.CheckpointStorage;
import dev.muster.state.storage.Manifest;
import dev.muster.state.storage.SetAside;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalInt;
import java.util.concurrent.Callable;
import java.util.stream.Collectors;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Spec;

/** {@code muster checkpoints list}. */
@Command(
    name = "list",
    description =
        "List checkpoints, those that were set aside, and the leftovers of unfinished ones.",
    footer = {
      "",
      "Examples:",
      "  muster checkpoints list",
      "  muster checkpoints list /models/gpt"
    })
final class CheckpointsListCommand implements Callable<Integer> {
  @Mixin private HelpOption help;
  @Mixin private CheckpointsOf where;
  @Spec private CommandSpec spec;

  @Override
  public Integer call() throws IOException {
    var folder = where.folder();
    var rows = new ArrayList<CheckpointTable.Row>();
    var catalog = new Catalog(folder.storage());
    var setAside = setAside(catalog);
    for (var entry : setAside.isEmpty() ? folder.entries() : catalog.list()) {
      rows.add(row(folder, entry));
    }
    for (var each : setAside) {
      rows.add(
          new CheckpointTable.Row(
              each.step(),
              each.modifiedMs(),
              each.sizeBytes(),
              OptionalInt.empty(),
              CheckpointTable.SET_ASIDE));
    }
    CheckpointTable.lines(rows, folder.place()).forEach(spec.commandLine().getOut()::println);
    return ExitCodes.SUCCESS;
  }

  private static List<SetAside> setAside(Catalog catalog) {
    try {
      return catalog.listSetAside();
    } catch (IOException e) {
      throw UserError.failed(e.getMessage());
    }
  }

  private static CheckpointTable.Row row(CheckpointFolder folder, Catalog.Entry entry) {
    if (!entry.complete()) {
      return row(entry, entry.modifiedMs(), OptionalInt.empty(), "leftover");
    }
    try {
      var manifest = CheckpointReader.manifest(folder.storage(), entry.step());
      return row(
          entry,
          manifest.createdMs(),
          OptionalInt.of(manifest.shards().size()),
          state(manifest, folder.storage().files(entry.step())));
    } catch (NoSuchFileException gone) {
      return row(entry, entry.modifiedMs(), OptionalInt.empty(), "deleted meanwhile");
    } catch (IOException e) {
      return row(entry, entry.modifiedMs(), OptionalInt.empty(), "damaged: " + e.getMessage());
    }
  }

  /** By the sizes of files alone; {@code verify} reads them. */
  private static String state(Manifest manifest, List<CheckpointStorage.Stored> files) {
    var sizes =
        files.stream()
            .collect(
                Collectors.toMap(
                    CheckpointStorage.Stored::file, CheckpointStorage.Stored::sizeBytes));
    long wrong =
        manifest.shards().stream()
            .filter(shard -> sizes.getOrDefault(shard.file(), -1L) != shard.sizeBytes())
            .count();
    return wrong == 0
        ? "complete"
        : "damaged: shards missing or of the wrong size: " + wrong + "; verify lists them";
  }

  private static CheckpointTable.Row row(
      Catalog.Entry entry, long timeMs, OptionalInt shards, String state) {
    return new CheckpointTable.Row(entry.step(), timeMs, entry.sizeBytes(), shards, state);
  }
}
