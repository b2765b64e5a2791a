package dev.muster.cli;

import dev.muster.cli.console.CheckpointTable;
import dev.muster.state.storage.Catalog;
import dev.muster.state.storage.ChangeLog;
import dev.muster.state.storage.CheckpointReader;
import dev.muster.state.storage.CheckpointStorage;
import dev.muster.state.storage.Manifest;
import dev.muster.state.storage.Mark;
import dev.muster.state.storage.Retention;
import dev.muster.state.storage.SetAside;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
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
        "List checkpoints and why they are kept, those that were set aside, and the run's changes.",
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
    var entries = setAside.isEmpty() ? folder.entries() : catalog.list();
    var reasons = reasons(folder, entries);
    for (var entry : entries) {
      rows.add(row(folder, entry, reasons.getOrDefault(entry.step(), "")));
    }
    for (var each : setAside) {
      rows.add(
          new CheckpointTable.Row(
              each.step(),
              catalog.savedMs(each),
              each.sizeBytes(),
              OptionalInt.empty(),
              CheckpointTable.SET_ASIDE,
              each.mark() == Mark.USER ? Retention.MARKED : ""));
    }
    CheckpointTable.lines(rows, changes(folder), folder.place(), System.currentTimeMillis())
        .forEach(spec.commandLine().getOut()::println);
    return ExitCodes.SUCCESS;
  }

  /** Without the run's job, only the reasons that hold under any retention are known. */
  private static Map<Long, String> reasons(CheckpointFolder folder, List<Catalog.Entry> entries)
      throws IOException {
    var known = folder.retention();
    long newestValid = new Catalog(folder.storage()).newestValid(entries);
    var reasons = new HashMap<Long, String>();
    for (var each : known.orElse(new Retention(1, 0)).decide(entries, newestValid, 0)) {
      var otherwise =
          known.isPresent() ? "until the next checkpoint" : "by the run's keep-last or keep-every";
      reasons.put(each.step(), each.keep() ? each.reason() : otherwise);
    }
    return reasons;
  }

  private static List<CheckpointTable.Change> changes(CheckpointFolder folder) throws IOException {
    var history = folder.history();
    var changes = history.isEmpty() ? List.<ChangeLog.Change>of() : history.get().list();
    return changes.stream()
        .map(each -> new CheckpointTable.Change(each.atMs(), each.step(), each.text()))
        .toList();
  }

  private static List<SetAside> setAside(Catalog catalog) {
    try {
      return catalog.listSetAside();
    } catch (IOException e) {
      throw UserError.failed(e.getMessage());
    }
  }

  private static CheckpointTable.Row row(
      CheckpointFolder folder, Catalog.Entry entry, String whyKept) {
    if (!entry.complete()) {
      return row(entry, "leftover");
    }
    try {
      var manifest = CheckpointReader.manifest(folder.storage(), entry.step());
      var state = state(manifest, folder.storage().files(entry.step()));
      var shards = OptionalInt.of(manifest.shards().size());
      return new CheckpointTable.Row(
          entry.step(),
          manifest.createdMs(),
          entry.sizeBytes(),
          shards,
          state,
          state.equals("complete") ? whyKept : "");
    } catch (NoSuchFileException gone) {
      return row(entry, "deleted meanwhile");
    } catch (IOException e) {
      return row(entry, "damaged: " + e.getMessage());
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

  private static CheckpointTable.Row row(Catalog.Entry entry, String state) {
    return new CheckpointTable.Row(
        entry.step(), entry.modifiedMs(), entry.sizeBytes(), OptionalInt.empty(), state, "");
  }
}
