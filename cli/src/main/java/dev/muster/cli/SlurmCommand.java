package dev.muster.cli;

import dev.muster.cli.scheduler.BatchScript;
import dev.muster.cli.scheduler.SlurmTime;
import dev.muster.cli.scheduler.TrainingStep;
import dev.muster.master.scheduler.SlurmFabric;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** {@code muster slurm}. */
@Command(
    name = "slurm",
    preprocessor = RunLine.Splitter.class,
    description = {
      "Print a Slurm batch script that starts muster run.",
      "The run survives lost nodes and requeues itself before its time limit.",
      "Flags of muster run, such as --name, --checkpoints, --elastic and --nnodes, are passed on."
    },
    footer = {
      "",
      "Examples:",
      "  muster slurm --name llama --nodes 4 --gpus-per-node 8 --time 4:00:00 train.py | sbatch",
      "  muster slurm --name llama --nodes 16 --replace-nodes 2 --sbatch qos=high --elastic"
          + " train.py"
    })
final class SlurmCommand implements Callable<Integer> {
  private static final long SAVE_SECONDS = 120;
  private static final long FEWEST_SAVE_SECONDS = 20;

  @Mixin private HelpOption help;
  @Spec private CommandSpec spec;

  @Option(
      names = {"-N", "--nodes"},
      paramLabel = "N",
      description = "Number of nodes that train. Default: the maximum of --nnodes, or 1.")
  private Integer nodes;

  @Option(
      names = "--spare-nodes",
      paramLabel = "N",
      description = "Further nodes that wait to replace a lost or drained one. Default: 0.")
  private int spareNodes;

  @Option(
      names = "--gpus-per-node",
      paramLabel = "[TYPE:]N",
      description = "GPUs to request on each node. Each gets one rank.")
  private String gpus;

  @Option(names = "--time", paramLabel = "TIME", description = "Time limit, as for sbatch.")
  private String time;

  @Option(
      names = {"-p", "--partition"},
      paramLabel = "NAME",
      description = "Partition to run in.")
  private String partition;

  @Option(
      names = {"-A", "--account"},
      paramLabel = "NAME",
      description = "Account to charge.")
  private String account;

  @Option(
      names = "--sbatch",
      paramLabel = "OPTION[=VALUE]",
      description =
          "Add any long option of sbatch, such as --sbatch qos=high. Repeatable. Giving"
              + " cpus-per-task or cpus-per-gpu makes the job share its nodes.")
  private List<String> options = List.of();

  @Option(
      names = "--srun",
      paramLabel = "OPTION[=VALUE]",
      description =
          "Add a long option to the srun that starts the run, such as container-image=IMAGE for"
              + " pyxis. Repeatable.")
  private List<String> srunOptions = List.of();

  @Option(
      names = "--apptainer",
      paramLabel = "IMAGE",
      description = "Run each node in this Apptainer image, which need not contain Muster.")
  private String apptainer;

  @Option(
      names = "--save-seconds",
      paramLabel = "S",
      description =
          "Stop and save this long before the time limit. Default: 120, or a quarter of a"
              + " shorter limit.")
  private Long saveSeconds;

  @Option(
      names = "--max-requeues",
      paramLabel = "N",
      description = "How often the job requeues itself. Default: 20.")
  private int maxRequeues = 20;

  @Parameters(
      arity = "0..*",
      paramLabel = "COMMAND",
      description = "Program and arguments that each rank runs.")
  private List<String> words = List.of();

  @Override
  public Integer call() {
    var line = RunLine.of(words);
    line.requireNamedRun("Slurm");
    line.value("--name").ifPresent(NameFlags::requireValid);
    int training = trainingNodes(line);
    require(training >= 1, "--nodes must be at least 1");
    require(spareNodes >= 0, "--spare-nodes must be at least 0");
    require(maxRequeues >= 0, "--max-requeues must be at least 0");
    long seconds = secondsToSave();
    line = line.withDefault("--nnodes", Integer.toString(training));
    line = line.withDefaultKey("muster.job.stop-within", seconds - 5 + "s");
    var command = new ArrayList<>(List.of(Installation.command().toString(), "run"));
    command.addAll(line.words());
    var step = step(line);
    require(
        line.replacedNodes() == 0 || !step.inContainer(),
        "--replace-nodes needs Slurm's clients, which a container lacks; use --spare-nodes");
    var script =
        new BatchScript(
            line.value("--name"),
            training + spareNodes,
            seconds,
            maxRequeues,
            line.replacedNodes() > 0,
            requests(),
            step,
            command);
    spec.commandLine().getOut().print(script.text());
    spec.commandLine().getOut().flush();
    if (script.replacesNodes()) {
      warnOfFabric();
    }
    return ExitCodes.SUCCESS;
  }

  private void warnOfFabric() {
    var errors = spec.commandLine().getErr();
    try {
      SlurmFabric.obstacle(System.getenv())
          .ifPresent(why -> errors.println("muster: the run will request no node: " + why));
    } catch (IOException _) {
      // The script may be meant for another machine, and the run asks Slurm before each request.
    }
  }

  private int trainingNodes(RunLine line) {
    var range = line.value("--nnodes").orElse("1");
    require(range.matches("\\d{1,9}(:\\d{1,9})?"), "--nnodes must be N or MIN:MAX: " + range);
    return nodes != null ? nodes : Integer.parseInt(range.substring(range.indexOf(':') + 1));
  }

  private long secondsToSave() {
    long limit = time == null ? Long.MAX_VALUE : SlurmTime.seconds(time);
    if (saveSeconds == null) {
      return Math.clamp(limit / 4, FEWEST_SAVE_SECONDS, SAVE_SECONDS);
    }
    require(
        saveSeconds >= FEWEST_SAVE_SECONDS && saveSeconds < Math.min(limit, 65_536),
        "--save-seconds must be from 20 to 65535, and less than --time");
    return saveSeconds;
  }

  private List<String> requests() {
    var requests = new ArrayList<String>();
    Optional.ofNullable(gpus).ifPresent(value -> requests.add("gres=gpu:" + value));
    Optional.ofNullable(time).ifPresent(value -> requests.add("time=" + value));
    Optional.ofNullable(partition).ifPresent(value -> requests.add("partition=" + value));
    Optional.ofNullable(account).ifPresent(value -> requests.add("account=" + value));
    bare(options).filter(option -> !TrainingStep.isOfPyxis(option)).forEach(requests::add);
    return requests;
  }

  /** Given to sbatch, the options of pyxis would put the whole script into the container. */
  private TrainingStep step(RunLine line) {
    var all = Stream.concat(bare(options).filter(TrainingStep::isOfPyxis), bare(srunOptions));
    return new TrainingStep(
        all.toList(),
        Optional.ofNullable(apptainer),
        line.value("--checkpoints"),
        line.value("--config"));
  }

  private static Stream<String> bare(List<String> options) {
    return options.stream().map(option -> option.replaceFirst("^--", ""));
  }

  private static void require(boolean holds, String problem) {
    if (!holds) {
      throw UserError.usage(problem);
    }
  }
}
