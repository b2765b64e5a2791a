package dev.muster.cli;

import dev.muster.cli.process.LeftoverSnapshots;
import dev.muster.cli.torchrun.PythonClient;
import dev.muster.os.UserEnvironment;
import dev.muster.state.storage.CheckpointReader;
import dev.muster.state.storage.Export;
import dev.muster.state.storage.SavedFiles;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;

/**
 * Writes the checkpoint from which a framework resumes without Muster. Such a checkpoint consists
 * of PyTorch's pickles, so Python's {@code muster._leaving} builds it from the tensors and files
 * that this class has unpacked.
 */
final class FrameworkExport {
  private static final int REFUSED = 3; // as in muster._leaving

  private FrameworkExport() {}

  /**
   * Writes all files or none, and returns how the framework resumes from them.
   *
   * @param folder absent or empty
   */
  static String write(CheckpointReader checkpoint, Path folder)
      throws IOException, InterruptedException {
    var target = folder.toAbsolutePath().normalize();
    var draft = Files.createTempDirectory(target.getParent(), ".export-");
    try {
      var unpacked = draft.resolve("unpacked");
      if (SavedFiles.areIn(checkpoint)) {
        new SavedFiles(checkpoint).export(unpacked);
      } else {
        var all =
            checkpoint.tensors().stream()
                .map(each -> new Export.Tensor(each.name(), each.name(), each.shape()));
        Export.write(checkpoint, all.toList(), unpacked);
      }
      var advice =
          convert(unpacked, draft.resolve("converted"), checkpoint.manifest().step(), folder);
      Files.move(draft.resolve("converted"), target, StandardCopyOption.ATOMIC_MOVE);
      return advice;
    } finally {
      LeftoverSnapshots.delete(draft, _ -> true);
    }
  }

  /** Refuses by the tensors' names alone, before gigabytes are read. */
  static void requireConvertible(CheckpointReader checkpoint) throws IOException {
    var paths = new SavedFiles(checkpoint).tensors().keySet();
    if (!SavedFiles.areIn(checkpoint)
        && checkpoint.tensors().stream().noneMatch(each -> each.name().startsWith("muster.rest"))) {
      throw UserError.usage(
          "a Java trainer has no other checkpoint than Muster's; omit --framework");
    }
    boolean hasShards =
        paths.contains("muster/shards-0.pt")
            && (paths.contains("trainer_state.json") || paths.contains("last.ckpt"));
    if (hasShards || paths.contains("rank-0.pt")) {
      throw refusal(
          (hasShards ? "FSDP's" : "Megatron's or torchtitan's")
              + " own checkpoint needs the sharded model on its GPUs");
    }
  }

  private static UserError refusal(String reason) {
    return UserError.usage(
        ("nothing was exported, because %s. Resume the run with the framework's own"
                + " checkpoints turned on, and stop it after the next one; --model-only exports the"
                + " weights")
            .formatted(reason));
  }

  private static String convert(Path source, Path target, long step, Path shown)
      throws IOException, InterruptedException {
    var python = PythonClient.interpreter(System.getenv());
    var builder =
        new ProcessBuilder(
            python, "-m", "muster._leaving", "" + source, "" + target, "" + step, "" + shown);
    UserEnvironment.restore(builder.environment());
    builder.environment().put("CUDA_VISIBLE_DEVICES", "");
    PythonClient.folder(System.getProperty("muster.home"))
        .ifPresent(client ->
            builder
                .environment()
                .merge("PYTHONPATH", "" + client, (given, own) -> own + ":" + given));
    var process = builder.redirectError(ProcessBuilder.Redirect.INHERIT).start();
    var answer = process.inputReader().lines().reduce("", (_, last) -> last);
    return switch (process.waitFor()) {
      case 0 -> answer;
      case REFUSED -> throw refusal(answer);
      default ->
          throw new IOException(
              "%s has failed, see above; set PYTHON_EXEC to the Python that runs the script"
                  .formatted(python));
    };
  }
}
