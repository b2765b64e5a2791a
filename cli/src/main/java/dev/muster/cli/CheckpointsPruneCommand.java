package dev.muster.cli;

import dev.muster.state.storage.Retention;
import java.io.IOException;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/** {@code muster checkpoints prune}. */
@Command(
    name = "prune",
    description =
        "Delete a stopped run's checkpoints that were set aside, its older ones, or the whole run.",
    footer = {
      "",
      "Prints what it would delete, and asks. Without a terminal, it needs --yes.",
      "",
      "Examples:",
      "  muster checkpoints prune llama                # what was set aside",
      "  muster checkpoints prune llama --keep-last 1 --keep-every 10000",
      "  muster checkpoints prune llama --all --yes"
    })
final class CheckpointsPruneCommand implements Callable<Integer> {
  @Mixin private HelpOption help;
  @Mixin private CheckpointsOf where;
  @Spec private CommandSpec spec;

  @Option(
      names = "--keep-last",
      paramLabel = "N",
      description = "Delete all checkpoints but the newest N, and those that are marked to keep.")
  private Integer keepLast;

  @Option(
      names = "--keep-every",
      paramLabel = "N",
      description = "Likewise, but also keep those whose step is a multiple of N.")
  private Long keepEvery;

  @Option(
      names = "--all",
      description =
          "Remove the run: all its checkpoints, its run folders, and its snapshots on the nodes.")
  private boolean all;

  @Option(names = "--yes", description = "Delete what is printed, without asking.")
  private boolean yes;

  @Override
  public Integer call() throws InterruptedException {
    var retention = retention();
    var folder = all ? where.folderOrNothing() : where.folder();
    var out = spec.commandLine().getOut();
    try {
      var run = StoppedRun.of(folder);
      requireStopped(run);
      var deletions =
          all
              ? Deletion.ofRun(folder, run)
              : retention.isPresent()
                  ? Deletion.ofOlder(folder, retention.get())
                  : Deletion.ofSetAside(folder, run);
      deletions.forEach(each -> out.println(each.text()));
      if (deletions.stream().allMatch(each -> each.action() == null)) {
        return ExitCodes.SUCCESS;
      }
      if (!yes && !isConfirmed()) {
        out.println("nothing was deleted; repeat the command with --yes");
        return ExitCodes.SUCCESS;
      }
      if (!yes) {
        requireStopped(run); // the prompt may have waited for hours
      }
      for (var each : deletions.stream().filter(one -> one.action() != null).toList()) {
        each.action().run(out::println);
      }
      out.println("deleted");
      return ExitCodes.SUCCESS;
    } catch (IOException e) {
      throw UserError.failed(
          "cannot delete all of it: place=%s cause=%s; repeat the command when that is repaired"
              .formatted(folder.place(), e));
    }
  }

  private Optional<Retention> retention() {
    boolean thins = keepLast != null || keepEvery != null;
    if (all && (thins || !where.isGiven())) {
      throw UserError.usage("--all needs the name of a run, and keeps none of its checkpoints");
    }
    int last = Objects.requireNonNullElse(keepLast, 1);
    long every = Objects.requireNonNullElse(keepEvery, 0L);
    if (last < 1 || every < 0) {
      throw UserError.usage(
          "expected --keep-last>=1 and --keep-every>=0; --all deletes every checkpoint");
    }
    return thins ? Optional.of(new Retention(last, every)) : Optional.empty();
  }

  private static void requireStopped(Optional<StoppedRun> run)
      throws IOException, InterruptedException {
    if (run.isPresent()) {
      run.get().requireStopped();
    }
  }

  private static boolean isConfirmed() {
    var console = System.console();
    var answer =
        console == null || !console.isTerminal() ? null : console.readLine("Delete? [y/N] ");
    return answer != null && answer.strip().matches("(?i)y|yes");
  }
}
