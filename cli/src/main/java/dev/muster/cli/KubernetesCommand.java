package dev.muster.cli;

import dev.muster.cli.kubernetes.KubernetesFlags;
import dev.muster.protocol.job.UserFolders;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.tls.Token;
import java.io.IOException;
import java.nio.file.Files;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** {@code muster kubernetes}. */
@Command(
    name = "kubernetes",
    preprocessor = RunLine.Splitter.class,
    description = {
      "Print Kubernetes manifests that start muster run.",
      "The run survives lost and evicted pods.",
      "Flags of muster run are passed on; --name and --checkpoints are required."
    },
    footer = {
      "",
      "Example:",
      "  muster kubernetes --name llama --image IMAGE --nnodes 2:4 --gpus 8 --volume data:/data \\",
      "      --checkpoints /data/llama --elastic train.py | kubectl apply -f -"
    })
final class KubernetesCommand implements Callable<Integer> {
  @Mixin private HelpOption help;
  @Mixin private KubernetesFlags flags = new KubernetesFlags();
  @Spec private CommandSpec spec;

  @Parameters(
      arity = "0..*",
      paramLabel = "COMMAND",
      description = "Program and arguments that each rank runs.")
  private List<String> words = List.of();

  @Override
  public Integer call() {
    var line = RunLine.of(words);
    line.requireNamedRun("Kubernetes");
    var name = required(line, "--name", "the pods find and resume their run by it");
    NameFlags.requireValid(name);
    final var place = required(line, "--checkpoints", "the pods meet there; name a volume or S3");
    line = line.withDefault("--nnodes", Integer.toString(flags.pods().orElse(1)));
    if (flags.gpus() > 0) {
      line = line.withDefault("--nproc-per-node", Integer.toString(flags.gpus()));
    }
    line = line.withDefaultKey("muster.job.stop-within", flags.stopSeconds() + "s");
    if (line.value("--queued-spares").isPresent()) {
      throw UserError.usage(
          "--queued-spares is for Slurm; Kubernetes has no queue to hold a pod in");
    }
    var out = spec.commandLine().getOut();
    out.print(
        flags.manifests(
            name, place, pods(line), line.replacedNodes(), line.words(), KubernetesCommand::token));
    out.flush();
    flags.warning().ifPresent(text -> spec.commandLine().getErr().println("muster: " + text));
    return ExitCodes.SUCCESS;
  }

  private static String required(RunLine line, String flag, String reason) {
    return line.value(flag)
        .filter(value -> !value.isEmpty())
        .orElseThrow(() -> UserError.usage(flag + " is missing: " + reason));
  }

  private int pods(RunLine line) {
    var range = line.value("--nnodes").orElseThrow();
    var ends = range.split(":");
    boolean numbers = range.matches("[1-9]\\d{0,4}(:[1-9]\\d{0,4})?");
    if (!numbers || Integer.parseInt(ends[0]) > Integer.parseInt(ends[ends.length - 1])) {
      throw UserError.usage("bad number of nodes: expected N or MIN:MAX from 1, actual=" + range);
    }
    int pods = flags.pods().orElse(Integer.parseInt(ends[ends.length - 1]));
    if (pods < Integer.parseInt(ends[0])) {
      throw UserError.usage(
          "--pods %d is below the minimum of --nnodes %s, so training would never start"
              .formatted(pods, range));
    }
    return pods;
  }

  /** The token is kept for later calls, so that applying the same line again changes nothing. */
  private static Token token(String name) {
    var given = Tokens.given();
    if (given != null) {
      return given;
    }
    var file = UserFolders.own().state().resolve("kubernetes").resolve(name + ".token");
    try {
      if (!Files.exists(file)) {
        Files.createDirectories(file.getParent());
        RunFiles.writeText(file, Token.founding().text());
      }
    } catch (IOException e) {
      throw UserError.failed(
          "cannot keep the run's token: file=%s cause=%s; set MUSTER_TOKEN, or use --secret"
              .formatted(file, e));
    }
    return Tokens.read(file.toString(), "the run's token in " + file);
  }
}
