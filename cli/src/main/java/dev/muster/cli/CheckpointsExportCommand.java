package dev.muster.cli;

import dev.muster.cli.console.CheckpointTable;
import dev.muster.state.model.Models;
import dev.muster.state.storage.Catalog;
import dev.muster.state.storage.CheckpointReader;
import dev.muster.state.storage.Export;
import dev.muster.state.storage.SavedFiles;
import dev.muster.state.storage.Verification;
import dev.muster.state.storage.Verification.Depth;
import dev.muster.trainer.gpt.GptShapes;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/** {@code muster checkpoints export}. */
@Command(
    name = "export",
    description = "Merge a checkpoint's shards into one safetensors file, or into a folder.",
    footer = {
      "",
      "The whole checkpoint is verified first. An earlier export is replaced only"
          + " once the new one",
      "is complete. Replacing any other file requires --force.",
      "",
      "A script that is restarted as a whole saves its framework's files. They are",
      "written to a folder, which must be new or empty.",
      "",
      "Examples:",
      "  muster checkpoints export --model-only --to model.safetensors",
      "  muster checkpoints export r1 --model ema --to ema.safetensors",
      "  muster checkpoints export /models/gpt --step 300 --to state.safetensors"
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
          "Model to export, by its name in run.restore or checkpoint.save; implies"
              + " --model-only. NAME.PATH selects a submodule; several names, such as"
              + " pipeline stages, are merged. Default: the one named model, or the only one.")
  private List<String> names = List.of();

  @Override
  public Integer call() throws IOException {
    requireParent();
    var folder = where.folder();
    long chosen = step == null ? newest(folder) : asked(folder);
    try (var reader = CheckpointReader.open(folder.storage(), chosen)) {
      if (SavedFiles.areIn(reader)) {
        requireSigned(folder, reader);
        exportFiles(reader);
      } else if (modelOnly || !names.isEmpty()) {
        exportModel(reader);
      } else {
        exportState(reader);
      }
      return ExitCodes.SUCCESS;
    } catch (IOException e) {
      throw UserError.failed("cannot export: step=" + chosen + " reason=" + e.getMessage());
    }
  }

  /** The other exports are safetensors, but a framework unpickles its own files. */
  private static void requireSigned(CheckpointFolder folder, CheckpointReader reader)
      throws IOException {
    var objection = CheckpointTrust.keyOf(folder).flatMap(key -> key.objection(reader.manifest()));
    if (objection.isPresent()) {
      throw new IOException(
          "the checkpoint's files could run code, and %s; choose another --step, or accept it with"
                  .formatted(objection.get())
              + " muster checkpoints sign");
    }
  }

  private void exportFiles(CheckpointReader reader) throws IOException {
    if (modelOnly || !names.isEmpty()) {
      throw UserError.failed(
          "this checkpoint consists of a framework's own files, from which Muster cannot take a"
              + " model; export all of them with --to FOLDER");
    }
    var entries = to.toFile().list();
    if (Files.exists(to) && (entries == null || entries.length > 0)) {
      throw UserError.failed(
          "this checkpoint consists of a framework's own files, and needs a new or empty folder: "
              + to);
    }
    var files = new SavedFiles(reader);
    files.export(to);
    print(
        "Exported step %d: %d files in %s".formatted(reader.manifest().step(), files.count(), to));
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
        .map(t -> new Export.Tensor(t.name(), t.stored(), GptShapes.unsharded(t.name(), t.shape())))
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

  private long newest(CheckpointFolder folder) throws IOException {
    folder.entries();
    var choice = new Catalog(folder.storage()).newestValid(Long.MAX_VALUE, Depth.BYTES);
    choice.skipped().forEach(this::skipped);
    return choice
        .step()
        .orElseThrow(() -> UserError.failed("no valid checkpoint: folder=" + folder.place()));
  }

  private void skipped(Verification found) {
    spec.commandLine().getErr().println("skipped step " + found.step() + ": " + found.reason());
  }

  private long asked(CheckpointFolder folder) throws IOException {
    folder.requireComplete(step);
    var found = new Catalog(folder.storage()).verify(step, Depth.BYTES);
    if (!found.valid()) {
      throw UserError.failed(
          "the checkpoint is damaged: step=" + step + " reason=" + found.reason());
    }
    return step;
  }
}
