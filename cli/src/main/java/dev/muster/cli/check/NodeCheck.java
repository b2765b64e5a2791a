package dev.muster.cli.check;

import dev.muster.cli.UserError;
import dev.muster.cli.check.JobPython.Gpu;
import dev.muster.cli.torchrun.VisibleGpus;
import dev.muster.protocol.tls.Token;
import dev.muster.state.snapshot.HostMemory;
import dev.muster.worker.host.GpuHealth;
import dev.muster.worker.process.MemoryCgroup;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;

/** Runs the checks of {@code muster check}, the quickest first, and keeps their findings. */
public final class NodeCheck {
  private static final Path ROOT = Path.of("/");

  private final Optional<PlannedJob> job;
  private final JobPython python;
  private final Consumer<Finding> shown;
  private final List<Finding> findings = new ArrayList<>();
  private List<Gpu> gpus = List.of();
  private String runOutput = "";

  /**
   * Prepares the checks of this node.
   *
   * @param job empty to check only the machine
   * @param shown gets each finding at once
   */
  public NodeCheck(Optional<PlannedJob> job, Consumer<Finding> shown) {
    this.job = job;
    this.python = JobPython.of(job.map(planned -> planned.spec().worker()));
    this.shown = shown;
  }

  /** Makes all checks but the trial. */
  public void inspect() throws InterruptedException {
    MachineCheck.all(python.interpreter()).forEach(this::add);
    new MemoryCgroup(ROOT).groupKillWarning().ifPresent(text -> add(Finding.warn("cgroup", text)));
    job.ifPresent(planned -> planned.requirements().forEach(this::require));
    libraries();
    devices();
  }

  private void require(PlannedJob.Requirement requirement) {
    try {
      add(Finding.ok(requirement.subject(), requirement.probe().look()));
    } catch (UserError | IOException refused) {
      add(Finding.fail(requirement.subject(), Token.redact(refused.getMessage())));
    }
  }

  /** Java trainers and JAX scripts need no PyTorch, so its absence fails only an elastic script. */
  private void libraries() throws InterruptedException {
    try {
      var libraries = python.probe();
      gpus = libraries.gpus();
      libraries.findings().forEach(this::add);
    } catch (IOException e) {
      var text = e.getMessage() + "; install PyTorch, or name a Python that has it in PYTHON_EXEC";
      boolean needed = python.elastic() && !python.script().isEmpty();
      add(needed ? Finding.fail("pytorch", text) : Finding.warn("pytorch", text));
    }
  }

  private void devices() {
    var health = GpuHealth.now(python.environment());
    int visible =
        Math.max(
            VisibleGpus.of(python.environment()).count(),
            health.map(found -> found.gpus().size()).orElse(0));
    int ranks = job.map(PlannedJob::ranks).orElse(0);
    add(DeviceCheck.count(visible, gpus, ranks));
    health
        .filter(_ -> visible > 0)
        .ifPresent(found -> DeviceCheck.health(found, ranks).forEach(this::add));
    boolean acrossNodes = visible > 0 && job.filter(PlannedJob::severalNodes).isPresent();
    try {
      add(new RdmaCheck(ROOT, python.environment()).look(acrossNodes));
    } catch (IOException e) {
      add(Finding.warn("memlock", "unknown (" + e + "); ulimit -l should print unlimited"));
    }
    new EfaCheck(ROOT, python.environment())
        .look(acrossNodes, python.elastic())
        .ifPresent(this::add);
    long sharedBytes = Path.of("/dev/shm").toFile().getUsableSpace();
    int holders = job.map(PlannedJob::snapshotHolders).orElse(1);
    add(DeviceCheck.snapshots(sharedBytes, HostMemory.HERE.availableBytes(), gpus, holders));
  }

  /** Kills a rank of a small run, with as many ranks as the job has GPUs here. */
  public void trial() throws InterruptedException {
    int wanted = job.map(PlannedJob::ranks).orElse(gpus.size());
    try {
      var trial = RecoveryTrial.run(python, hasGpus() ? Math.clamp(wanted, 1, gpus.size()) : 2);
      runOutput = trial.output();
      add(trial.finding());
      if (job.filter(PlannedJob::severalNodes).isPresent() && isReady()) {
        add(RecoveryTrial.acrossNodes());
      }
    } catch (IOException e) {
      add(Finding.fail(RecoveryTrial.SUBJECT, "cannot start: " + e + "; make /tmp writable"));
    }
  }

  /** Takes part in the runs of a self-test. */
  public void selfTest(SelfTestPlan plan) throws InterruptedException {
    try {
      runOutput = new SelfTest(plan, python, gpus.size(), this::add).run();
    } catch (IOException e) {
      add(Finding.fail("self-test", "cannot run: " + e + "; make /tmp writable"));
    }
  }

  /**
   * Kills and resumes the job's own script, and compares the steps that it redoes.
   *
   * @param words the flags of {@code muster run} that concern one node, and the script
   */
  public void rehearse(List<String> words) throws InterruptedException {
    try {
      runOutput = Rehearsal.run(words, python, this::add);
    } catch (IOException e) {
      add(Finding.fail(RehearsalPlan.SUBJECT, "cannot run: " + e + "; make /tmp writable"));
    }
  }

  /** Records and shows a finding. */
  public void add(Finding finding) {
    findings.add(finding);
    shown.accept(finding);
  }

  /** Returns whether PyTorch can use a GPU. */
  public boolean hasGpus() {
    return !gpus.isEmpty();
  }

  /** Returns whether no check has failed so far. */
  public boolean isReady() {
    return findings.stream().noneMatch(finding -> finding.verdict() == Finding.Verdict.FAIL);
  }

  /** Returns the verdict in one line. */
  public String summary() {
    return CheckTable.lines(findings).getLast();
  }

  /** Writes the findings, with the variables and the output that explain them. */
  public void report(Path file) throws IOException {
    Files.write(file, CheckReport.lines(findings, python.environment(), runOutput));
  }
}
