package dev.muster.cli;

import dev.muster.protocol.job.ShellLine;
import dev.muster.state.storage.Catalog;
import dev.muster.state.storage.ChangeLog;
import dev.muster.state.storage.SetAside;
import dev.muster.state.storage.Storages;
import dev.muster.state.storage.Verification;
import dev.muster.worker.host.Rewind;
import java.io.IOException;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** {@code muster checkpoints rewind}. */
@Command(
    name = "rewind",
    description =
        "Take a stopped run back to a checkpoint, or start it over. Later checkpoints are set"
            + " aside, not deleted.",
    footer = {
      "",
      "Examples:",
      "  muster checkpoints rewind llama --to 12000",
      "  muster checkpoints rewind llama --to 0                  # start over",
      "  muster checkpoints rewind llama --to 15000 --set-aside  # undo"
    })
final class CheckpointsRewindCommand implements Callable<Integer> {
  @Mixin private HelpOption help;
  @Spec private CommandSpec spec;

  @Parameters(
      paramLabel = "RUN|FOLDER|URI",
      description = "Name, run id or run folder, or the --checkpoints of a named run.")
  private String name;

  @Option(
      names = "--to",
      required = true,
      paramLabel = "STEP",
      description = "Step of a checkpoint. 0: start over, also with a changed job.")
  private long step;

  @Option(
      names = "--set-aside",
      description = "Bring back that step's checkpoint that was set aside last.")
  private boolean setAside;

  /** Returns the command for a message. */
  static String line(String run, Object step) {
    return ShellLine.muster("checkpoints", "rewind", run, "--to", step);
  }

  @Override
  public Integer call() throws InterruptedException {
    if (step < 0) {
      throw UserError.usage("bad --to: expected>=0 actual=" + step);
    }
    try {
      var run = StoppedRun.find(name);
      var catalog = new Catalog(Storages.open(run.place()));
      var returning = setAside ? lastSetAside(catalog) : Optional.<SetAside>empty();
      if (step > 0 && returning.isEmpty()) {
        requireWhole(catalog);
      }
      report(run, run.rewind(new Rewind(run.place(), step, returning)));
      var history = step == 0 ? Optional.<ChangeLog>empty() : CheckpointFolder.find(name).history();
      if (history.isPresent()) {
        history.get().add(step, "rewound");
      }
      return ExitCodes.SUCCESS;
    } catch (IOException e) {
      throw UserError.failed(
          "cannot rewind the run: run=%s cause=%s; no checkpoint was deleted, so repeat the command"
                  .formatted(name, e)
              + " when that is repaired");
    }
  }

  private Optional<SetAside> lastSetAside(Catalog catalog) throws IOException {
    return catalog.listSetAside().stream()
        .filter(checkpoint -> step > 0 && checkpoint.step() == step)
        .max(Comparator.comparingLong(SetAside::modifiedMs));
  }

  private void requireWhole(Catalog catalog) throws IOException {
    var steps =
        catalog.list().stream().filter(Catalog.Entry::complete).map(Catalog.Entry::step).toList();
    if (!steps.contains(step)) {
      var aside = catalog.listSetAside().stream().map(SetAside::step).distinct().toList();
      throw UserError.usage(
          "nothing was changed, because step %d has no complete checkpoint; choose one of %s%s, or"
                  .formatted(
                      step, steps, aside.isEmpty() ? "" : ", with --set-aside one of " + aside)
              + " 0 to start over");
    }
    var verification = catalog.verify(step, Verification.Depth.SIZES);
    if (!verification.valid()) {
      throw UserError.usage(
          "nothing was changed, because the checkpoint of step %d is damaged: %s; the run has %s"
              .formatted(step, verification.reason(), steps));
    }
  }

  private void report(StoppedRun run, List<Long> steps) {
    var out = spec.commandLine().getOut();
    out.println(
        step == 0
            ? "rewound: %s starts over".formatted(run.resumedBy())
            : "rewound: %s continues after step %d".formatted(run.resumedBy(), step));
    if (!steps.isEmpty()) {
      out.printf(
          "set aside: the checkpoints of steps %s, which stay until you run: %s%n",
          steps, ShellLine.muster("checkpoints", "prune", name));
    }
    out.printf(
        "the script's own files were not changed: if it has saved checkpoints%s, move them away as"
            + " well%s%n",
        step == 0 ? "" : " after step " + step,
        step == 0 ? ", or it resumes from the newest of them" : "");
  }
}
