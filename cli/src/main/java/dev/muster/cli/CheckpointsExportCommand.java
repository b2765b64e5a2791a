package dev.muster.cli;

import dev.muster.cli.console.CheckpointTable;
import dev.muster.trainer.gpt.GptShapes;
import dev.muster.worker.checkpoint.model.Models;
import dev.muster.worker.checkpoint.storage.Catalog;
import dev.muster.worker.checkpoint.storage.CheckpointReader;
import dev.muster.worker.checkpoint.storage.Export;
import dev.muster.worker.checkpoint.storage.Verification;
import dev.muster.worker.checkpoint.storage.Verification.Depth;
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
    description = "Make one safetensors file of whole tensors from a checkpoint's shards.",
    footer = {
      "",
      "Every byte of the checkpoint is verified first. A former export is replaced when the new"
          + " one",
      "is complete, and not before; any other file only with --force.",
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
      description = "Which. Default: the newest valid; those passed over are named.")
  private Long step;

  @Option(
      names = "--to",
      paramLabel = "FILE",
      required = true,
      description = "The file to write, in a folder that exists.")
  private Path to;

  @Option(names = "--force", description = "Replace FILE, whatever it is.")
  private boolean force;

  @Option(
      names = "--model-only",
      description =
          "Write the model alone, under the keys that load_state_dict of the unwrapped model"
              + " takes. Default: the whole training state, under the checkpoint's names.")
  private boolean modelOnly;

  @Option(
      names = "--model",
      paramLabel = "NAME",
      split = ",",
      description =
          "Which model, by its name in run.restore or checkpoint.save; implies --model-only."
              + " NAME.PATH selects a submodule; several names, such as pipeline stages, are"
              + " merged. Default: the one named model, or the only one.")
  private List<String> names = List.of();

  @Override
  public Integer call() throws IOException {
    requireTarget();
    var folder = where.folder();
    long chosen = step == null ? newest(folder) : asked(folder);
    try (var reader = CheckpointReader.open(folder.storage(), chosen)) {
      if (modelOnly || !names.isEmpty()) {
        exportModel(reader);
      } else {
        exportState(reader);
      }
      return ExitCodes.SUCCESS;
    } catch (IOException e) {
      throw UserError.failed("cannot export: step=" + chosen + " reason=" + e.getMessage());
    }
  }

  private void exportState(CheckpointReader reader) throws IOException {
    Export.write(reader, to);
    printExported(reader, Export.all(reader).size());
    if (reader.tensors().stream().anyMatch(t -> t.name().matches(".*/.*|muster\\..*"))) {
      print(
          "This is the whole training state. For a file that load_state_dict takes, add"
              + " --model-only");
    }
  }

  private void exportModel(CheckpointReader reader) throws IOException {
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

  private void requireTarget() {
    var folder = to.toAbsolutePath().normalize().getParent();
    if (folder == null || !Files.isDirectory(folder) || Files.isDirectory(to)) {
      throw UserError.failed(
          "cannot write there: file=" + to + "; expected a file in a folder that exists");
    }
    if (Files.exists(to) && !force && !Export.made(to)) {
      throw UserError.failed(
          "a file that is no former export is there: file="
              + to
              + "; name another, or replace it with --force");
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
