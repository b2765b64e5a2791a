package dev.muster.cli;

import dev.muster.cli.console.CheckpointTable;
import dev.muster.protocol.run.RunState;
import dev.muster.state.model.Models;
import dev.muster.state.storage.Catalog;
import dev.muster.state.storage.CheckpointReader;
import dev.muster.state.storage.DamagedCheckpointException;
import dev.muster.state.storage.Export;
import dev.muster.state.storage.SavedFiles;
import dev.muster.state.storage.Verification.Depth;
import dev.muster.trainer.gpt.GptShapes;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/** {@code muster checkpoints export}. */
@Command(
    name = "export",
    description =
        "Write a model's weights as one safetensors file, or the framework's own checkpoint.",
    footer = {
      "",
      "Every exported byte is verified. An earlier export is replaced only once the new",
      "one is complete. Replacing any other file requires --force.",
      "",
      "Without --model-only, --model or --framework, this writes the whole state as",
      "Muster has stored it: one file, or a folder for a script that resumes from memory.",
      "",
      "Examples:",
      "  muster checkpoints export --model-only --to model.safetensors",
      "  muster checkpoints export r1 --model ema --to ema.safetensors",
      "  muster checkpoints export /models/gpt --step 300 --framework --to checkpoint-300"
    })
final class CheckpointsExportCommand implements Callable<Integer> {
  @Mixin private HelpOption help;
  @Mixin private CheckpointsOf where;
  @Spec private CommandSpec spec;

  @Option(
      names = "--step",
      paramLabel = "N",
      description =
          "Step to export. Default: the newest valid checkpoint; skipped ones are reported.")
  private Long step;

  @Option(
      names = "--to",
      paramLabel = "FILE",
      required = true,
      description = "Output file, or folder for a framework's files. Its parent must exist.")
  private Path to;

  @Option(names = "--force", description = "Overwrite FILE even if it is not an earlier export.")
  private boolean force;

  @Option(
      names = "--model-only",
      description =
          "Export only the model, with the keys that the unwrapped model's"
              + " load_state_dict expects. Default: the whole training state, under the"
              + " checkpoint's names.")
  private boolean modelOnly;

  @Option(
      names = "--model",
      paramLabel = "NAME",
      split = ",",
      description =
          "Model to export, by its variable or its name in run.restore; implies"
              + " --model-only. NAME.PATH selects a submodule; several names, such as"
              + " pipeline stages, are merged. Default: the one named model, or the only one.")
  private List<String> names = List.of();

  @Option(
      names = "--framework",
      description =
          "Write the checkpoint from which the framework resumes without Muster into the new folder"
              + " FILE. Needs $PYTHON_EXEC with PyTorch.")
  private boolean framework;

  @Override
  public Integer call() throws IOException, InterruptedException {
    if (framework && wantsModel()) {
      throw UserError.usage(
          "--framework writes the whole training state, so omit --model and --model-only");
    }
    requireParent();
    var folder = where.folder();
    if (step != null) {
      folder.requireComplete(step);
    }
    var skipped = new HashSet<Long>();
    while (true) {
      long chosen = step == null ? newest(folder, skipped) : step;
      try {
        export(folder, chosen);
        return ExitCodes.SUCCESS;
      } catch (DamagedCheckpointException | NoSuchFileException e) {
        var found = new Catalog(folder.storage()).verify(chosen, Depth.BYTES);
        if (found.valid()) {
          throw cannotExport(chosen, e);
        }
        if (step != null) {
          throw UserError.failed(
              "the checkpoint is damaged: step=" + step + " reason=" + found.reason());
        }
        spec.commandLine().getErr().println("skipped step " + chosen + ": " + found.reason());
        skipped.add(chosen);
      } catch (IOException e) {
        throw cannotExport(chosen, e);
      }
    }
  }

  private static UserError cannotExport(long chosen, IOException cause) {
    return UserError.failed("cannot export: step=" + chosen + " reason=" + cause.getMessage());
  }

  private boolean wantsModel() {
    return modelOnly || !names.isEmpty();
  }

  /** The run may be training, so each attempt lists the steps again. */
  private static long newest(CheckpointFolder folder, Set<Long> skipped) {
    return folder.entries().stream()
        .filter(entry -> entry.complete() && !skipped.contains(entry.step()))
        .mapToLong(Catalog.Entry::step)
        .max()
        .orElseThrow(() -> UserError.failed("no valid checkpoint: folder=" + folder.place()));
  }

  private void export(CheckpointFolder folder, long chosen)
      throws IOException, InterruptedException {
    requireValid(folder, chosen, Depth.SIZES);
    try (var reader = CheckpointReader.open(folder.storage(), chosen)) {
      if (step == null && SavedFiles.areIn(reader)) {
        requireNoLaterSuccess(folder, chosen);
      }
      if (framework) {
        FrameworkExport.requireConvertible(reader);
      }
      boolean hasPickles = framework || SavedFiles.areIn(reader) && !wantsModel();
      if (hasPickles) {
        CheckpointTrust.requireSigned(folder, reader.manifest());
      }
      if (hasPickles || !reader.checking()) { // only that compares the signed digests
        requireValid(folder, chosen, Depth.BYTES);
      }
      if (hasPickles) {
        exportFolder(reader);
      } else if (wantsModel()) {
        exportModel(reader);
      } else {
        exportState(reader);
      }
    }
  }

  /** The last step of a script that resumes from memory gets no snapshot. */
  private void requireNoLaterSuccess(CheckpointFolder folder, long chosen) throws IOException {
    var ended = folder.result();
    if (ended.isEmpty()) {
      var note =
          "note: step %d may not be the run's last step, which Muster does not store for a script"
              + " that resumes from memory; the final weights are those that the script saves";
      spec.commandLine().getErr().println(note.formatted(chosen));
    }
    var success = ended.filter(result -> result.state() == RunState.SUCCEEDED);
    if (success.isPresent() && success.get().steps() > chosen) {
      throw UserError.failed(
          ("the run has succeeded, but no checkpoint has its final weights, so nothing is exported:"
                  + " lastStep=%d newestCheckpoint=%d folder=%s; use the weights that the script"
                  + " has saved at its end, or export the earlier ones with --step %2$d")
              .formatted(success.get().steps(), chosen, folder.place()));
    }
  }

  private static void requireValid(CheckpointFolder folder, long chosen, Depth depth)
      throws IOException {
    var found = new Catalog(folder.storage()).verify(chosen, depth);
    if (!found.valid()) {
      throw new DamagedCheckpointException(found.reason());
    }
  }

  private void exportFolder(CheckpointReader reader) throws IOException, InterruptedException {
    var entries = to.toFile().list();
    if (Files.exists(to) && (entries == null || entries.length > 0)) {
      throw UserError.failed(
          "this export consists of a framework's files, and needs a new or empty folder: " + to);
    }
    long exported = reader.manifest().step();
    if (framework) {
      print(
          "Exported step %d to %s. %s".formatted(exported, to, FrameworkExport.write(reader, to)));
      return;
    }
    var files = new SavedFiles(reader);
    files.export(to);
    print("Exported step %d: %d files in %s".formatted(exported, files.count(), to));
  }

  private void exportState(CheckpointReader reader) throws IOException {
    requireFile();
    Export.write(reader, to);
    printExported(reader, Export.all(reader).size());
    if (reader.tensors().stream().anyMatch(t -> t.name().matches(".*/.*|muster\\..*"))) {
      print(
          "This is the whole training state. For a file that load_state_dict takes, add"
              + " --model-only");
    }
  }

  private void exportModel(CheckpointReader reader) throws IOException {
    requireFile();
    var models = Models.of(reader);
    var chosen = names.isEmpty() ? List.of(models.defaultName()) : names;
    var selection = models.select(chosen);
    Export.write(reader, withUnshardedShapes(selection.tensors()), to);
    printExported(reader, selection.tensors().size());
    if (names.isEmpty() && models.names().size() > 1) {
      print(
          "Exported %s; --model NAME chooses among: %s"
              .formatted(chosen.getFirst(), String.join(", ", models.names())));
    }
    selection.notes().forEach(note -> spec.commandLine().getErr().println("note: " + note));
  }

  /** The built-in GPT, whose tensors have no prefix, reshapes some of them to shard them. */
  private static List<Export.Tensor> withUnshardedShapes(List<Export.Tensor> tensors) {
    if (tensors.stream().noneMatch(tensor -> tensor.stored().equals("embedding.weight"))) {
      return tensors;
    }
    return tensors.stream()
        .map(t ->
            new Export.Tensor(
                t.name(), t.stored(), GptShapes.unsharded(t.name(), t.shape()), t.strides()))
        .toList();
  }

  private void printExported(CheckpointReader reader, int tensors) throws IOException {
    print(CheckpointTable.exported(reader.manifest().step(), tensors, Files.size(to), to));
  }

  private void print(String line) {
    spec.commandLine().getOut().println(line);
  }

  private void requireParent() {
    var folder = to.toAbsolutePath().normalize().getParent();
    if (folder == null || !Files.isDirectory(folder)) {
      throw noPlace();
    }
  }

  private UserError noPlace() {
    return UserError.failed(
        "cannot write there: file=" + to + "; expected a file in a folder that exists");
  }

  private void requireFile() {
    if (Files.isDirectory(to)) {
      throw noPlace();
    }
    if (Files.exists(to) && !force && !Export.made(to)) {
      throw UserError.failed(
          "the file exists and is not an earlier export: file="
              + to
              + "; choose another name, or overwrite it with --force");
    }
  }
}
