package dev.muster.cli;

import dev.muster.cli.scheduler.Allocation;
import dev.muster.cli.scheduler.StepLines;
import dev.muster.protocol.RunId;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/** {@code --name}, and the name that a scheduler's job gives in its place. */
final class NameFlags {
  /** Flags for runs whose nodes or folder are given by hand. */
  private static final List<String> CONTRADICTING = List.of("--resume", "--agents", "--apart");

  /** Without {@code --name}, a line with one of these flags ignores the scheduler. */
  private static final List<String> SELF_CONTAINED =
      List.of("--standalone", "--master-addr", "--rdzv-endpoint", "--listen", "--run-dir");

  @Option(
      names = "--name",
      paramLabel = "NAME",
      description =
          "Name of the run. The same command then begins, joins or resumes it, on every node and"
              + " every time; the nodes meet in --checkpoints. Default under srun: the job's id.")
  private String name;

  @Spec(Spec.Target.MIXEE)
  private CommandSpec spec;

  private boolean isResumed;

  /**
   * A line that makes a named run.
   *
   * @param allocation empty if no scheduler has started this process
   */
  record Named(String name, Optional<Allocation> allocation) {}

  /**
   * Returns the run's name, or nothing for a line that starts a run of its own.
   *
   * @param several whether {@code --nnodes} has room for more than one node
   * @throws UserError if the name or another flag cannot be used
   */
  Optional<Named> named(Map<String, String> environment, boolean several) {
    if (name == null) {
      boolean ignoresScheduler =
          CONTRADICTING.stream().anyMatch(this::has) || SELF_CONTAINED.stream().anyMatch(this::has);
      return ignoresScheduler
          ? Optional.empty()
          : Allocation.of(environment)
              .filter(found -> found.nodes() > 1 || !has("--workers"))
              .filter(found -> found.scheduler() == Allocation.Scheduler.SLURM || meets(several))
              .map(found -> new Named(found.runName(), Optional.of(found)));
    }
    requireValid(name);
    CONTRADICTING.stream()
        .filter(flag -> has(flag) && !(isResumed && flag.equals("--resume")))
        .findFirst()
        .ifPresent(flag -> {
          throw UserError.usage(
              "%s does not apply to a run with a --name, which has one agent on each node,"
                      .formatted(flag)
                  + " and which the same command resumes");
        });
    return Optional.of(
        new Named(name, has("--standalone") ? Optional.empty() : Allocation.of(environment)));
  }

  /**
   * Gives a line with {@code --from} a name, because only a named run finds a checkpoint that was
   * there before its start.
   */
  void requireOne(Map<String, String> environment, boolean several, String generated) {
    if (named(environment, several).isEmpty()) {
      if (several || CONTRADICTING.stream().anyMatch(this::has)) {
        throw UserError.usage("--from begins a new run, which needs a --name here");
      }
      name = generated;
    }
  }

  /** Takes the name of the run that {@code --resume} has found. */
  void resume(String run) {
    name = run;
    isResumed = true;
  }

  /** Returns the run's name. Unnamed lines that follow each other in a Slurm step each get one. */
  String counted(Named named, Path runs) {
    var step = named.allocation().filter(found -> found.scheduler() == Allocation.Scheduler.SLURM);
    if (name != null || step.isEmpty()) {
      return named.name();
    }
    var restarts = System.getenv().getOrDefault("SLURM_RESTART_COUNT", "0");
    try {
      return StepLines.nextName(runs, step.get(), restarts);
    } catch (IOException e) {
      throw UserError.failed("cannot write here: folder=" + runs.toAbsolutePath() + " cause=" + e);
    }
  }

  /** The pods of an Indexed Job are often separate runs, such as those of a sweep. */
  private boolean meets(boolean several) {
    return several && has("--checkpoints");
  }

  /** Throws a usage error for a name that a run cannot have. */
  static void requireValid(String name) {
    if (!RunId.valid(name) || name.equals("latest")) {
      throw UserError.usage(
          "bad --name: name="
              + name
              + "; use at most 48 letters, digits, '_' and, not first, '.' and '-', but not"
              + " latest");
    }
  }

  /** Returns whether a flag has a value, from the line or from a PET_ variable. */
  boolean has(String flag) {
    Object value = spec.findOption(flag).getValue();
    return value != null && !Boolean.FALSE.equals(value);
  }
}
