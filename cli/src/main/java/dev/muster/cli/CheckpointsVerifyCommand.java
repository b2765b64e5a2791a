package dev.muster.cli;

import dev.muster.state.storage.Catalog;
import dev.muster.state.storage.Verification;
import dev.muster.state.storage.Verification.Depth;
import java.io.IOException;
import java.io.PrintWriter;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/** {@code muster checkpoints verify}. */
@Command(
    name = "verify",
    description = "Report checkpoint files that are damaged, missing, truncated or unexpected.",
    footer = {
      "",
      "By default, checks manifests, headers and sizes, which detects damage from a crash.",
      "--deep reads every byte, which also detects bit rot. Exit code: 0 if every"
          + " checkpoint is valid,",
      "1 otherwise. Unexpected files and leftovers of unfinished checkpoints are not errors.",
      "",
      "Examples:",
      "  muster checkpoints verify",
      "  muster checkpoints verify llama --step 300 --deep"
    })
final class CheckpointsVerifyCommand implements Callable<Integer> {
  @Mixin private HelpOption help;
  @Mixin private CheckpointsOf where;
  @Spec private CommandSpec spec;

  @Option(names = "--step", paramLabel = "N", description = "Verify only this step. Default: all.")
  private Long step;

  @Option(names = "--deep", description = "Read every byte.")
  private boolean deep;

  @Override
  public Integer call() throws IOException {
    var folder = where.folder();
    var catalog = new Catalog(folder.storage());
    var out = spec.commandLine().getOut();
    var key = CheckpointTrust.keyOf(folder);
    boolean valid = true;
    for (var entry : chosen(folder)) {
      if (entry.complete()) {
        var found = catalog.verify(entry.step(), deep ? Depth.BYTES : Depth.SIZES);
        valid &= show(key.isEmpty() ? found : key.get().verify(folder.storage(), found), out);
      } else {
        out.println("step " + entry.step() + ": leftover, no checkpoint");
      }
    }
    return valid ? ExitCodes.SUCCESS : ExitCodes.FAILED;
  }

  private List<Catalog.Entry> chosen(CheckpointFolder folder) throws IOException {
    if (step == null) {
      return folder.entries();
    }
    folder.requireComplete(step);
    return folder.entries().stream().filter(e -> e.step() == step).toList();
  }

  private static boolean show(Verification found, PrintWriter out) {
    out.println("step " + found.step() + ": " + (found.valid() ? "valid" : "damaged"));
    found.findings().forEach(f -> out.println("  " + f));
    out.flush();
    return found.valid();
  }
}
