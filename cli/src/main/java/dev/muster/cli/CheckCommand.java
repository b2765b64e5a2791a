package dev.muster.cli;

import dev.muster.cli.check.CheckTable;
import dev.muster.cli.check.Finding;
import dev.muster.cli.check.NodeCheck;
import dev.muster.cli.check.PlannedJob;
import dev.muster.cli.check.SelfTestPlan;
import dev.muster.worker.link.OwnAddress;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** {@code muster check}. */
@Command(
    name = "check",
    preprocessor = RunLine.Splitter.class,
    description = {
      "Check that a job can run on this node, without starting it.",
      "Takes the flags and the command of muster run. With GPUs, it ends with a trial: a small run"
          + " in which a rank is killed. With --rehearse, it runs your script instead. With"
          + " --self-test, it tries snapshots and each recovery level on all nodes of an"
          + " allocation."
    },
    footer = {
      "",
      "Exit code: 0 if a run can start, or the rehearsal has found no fault; 1 otherwise.",
      "",
      "Examples:",
      "  muster check",
      "  muster check --name llama --checkpoints /shared/llama --nnodes 4 --elastic train.py",
      "  muster check --rehearse --nproc-per-node 2 train.py --lr 0.1",
      "  srun --nodes 2 --ntasks-per-node 1 --gres gpu:8 muster check --self-test --checkpoints DIR"
    })
final class CheckCommand implements Callable<Integer> {
  /** The other flags of a run concern its name, its storage, its other nodes or its console. */
  private static final List<String> REHEARSED =
      List.of(
          "--nproc-per-node",
          "-m",
          "--module",
          "--no-python",
          "--managed",
          "--preload",
          "--no-preload",
          "--seed",
          "--elastic",
          "--spares",
          "--resume-args",
          "--resume-glob",
          "--background-saves",
          "--on-loss-spike",
          "--max-bad-batches",
          "--mesh",
          "--tp",
          "--pp",
          "--cp",
          "--ep",
          "--elastic-batch",
          "--role",
          "--virtual-local-rank",
          "--store",
          "--config",
          "-D");

  @Mixin private HelpOption help;
  @Spec private CommandSpec spec;

  @Option(
      names = "--trial",
      negatable = true,
      description = "Run the trial also on CPUs, or not at all.")
  private Boolean trial;

  @Option(
      names = "--rehearse",
      description =
          "Train some steps of COMMAND on this node, kill all ranks, resume, and compare the redone"
              + " steps with their first time. Replaces the other checks.")
  private boolean rehearse;

  @Option(
      names = "--self-test",
      arity = "0..1",
      fallbackValue = "",
      paramLabel = "PARTS",
      description =
          "On each node: try the GPUs, the network and --checkpoints, and kill a rank at each"
              + " recovery level. PARTS, after =, are some of probes, in-place, rollback,"
              + " from-memory and own-checkpoint.")
  private String selfTest;

  @Option(
      names = "--report",
      paramLabel = "FILE",
      description = "Where to write the report. Default with GPUs: muster-check-HOST.txt.")
  private Path report;

  @Parameters(
      arity = "0..*",
      paramLabel = "COMMAND",
      description = "Program and arguments that each rank would run.")
  private List<String> words = List.of();

  @Override
  public Integer call() throws IOException, InterruptedException {
    if (selfTest != null) {
      return testItself(SelfTestLine.plan(selfTest, RunLine.of(runWords()), System.getenv()));
    }
    var check = new NodeCheck(job(), finding -> print(CheckTable.line(finding)));
    if (rehearse) {
      check.rehearse(rehearsedLine());
    } else {
      check.inspect();
    }
    boolean tries = trial == null ? check.hasGpus() && check.isReady() : trial;
    if (tries) {
      check.trial();
    }
    if (report != null || tries || check.hasGpus()) {
      write(check);
    }
    print("\n" + check.summary());
    return check.isReady() ? ExitCodes.SUCCESS : ExitCodes.FAILED;
  }

  /** The nodes share a terminal, so the others print only what differs from a passed test. */
  private int testItself(SelfTestPlan plan) throws InterruptedException {
    var label = plan.isFirstNode() ? "" : OwnAddress.name() + ": ";
    var check =
        new NodeCheck(
            Optional.empty(),
            finding -> {
              boolean isNews =
                  finding.verdict() != Finding.Verdict.OK || finding.subject().equals("copies");
              if (plan.isFirstNode() || isNews) {
                print(label + CheckTable.line(finding));
              }
            });
    check.inspect();
    if (check.isReady()) {
      check.selfTest(plan);
    }
    write(check);
    print((plan.isFirstNode() ? "\n" : label) + check.summary());
    return check.isReady() ? ExitCodes.SUCCESS : ExitCodes.FAILED;
  }

  /** A pasted line may still begin with {@code muster run}. */
  private List<String> runWords() {
    int run = words.indexOf("run");
    boolean pasted = run == 0 || run == 1 && words.getFirst().matches("(.*/)?muster");
    return words.subList(pasted ? run + 1 : 0, words.size());
  }

  private Optional<PlannedJob> job() throws IOException {
    return words.isEmpty()
        ? Optional.empty()
        : Optional.of(MusterCommand.parseRun(rehearse ? rehearsedLine() : runWords()).plan());
  }

  private List<String> rehearsedLine() {
    var line = RunLine.of(MusterCommand.withoutLauncher(runWords()));
    if (line.command().isEmpty() || line.value("--class").isPresent()) {
      throw UserError.usage("--rehearse needs the line of a run with a PyTorch script");
    }
    return line.only(REHEARSED).words();
  }

  private void write(NodeCheck check) {
    var file = report != null ? report : Path.of("muster-check-" + OwnAddress.name() + ".txt");
    try {
      check.report(file);
      check.add(new Finding("report", Finding.Verdict.OK, file.toAbsolutePath().toString()));
    } catch (IOException e) {
      var remedy = "; name a writable file with --report, such as /dev/stdout";
      check.add(new Finding("report", Finding.Verdict.WARN, "not written: " + e + remedy));
    }
  }

  private void print(String line) {
    spec.commandLine().getOut().println(line);
    spec.commandLine().getOut().flush();
  }
}
