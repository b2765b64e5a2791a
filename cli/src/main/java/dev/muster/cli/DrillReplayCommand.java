package dev.muster.cli;

import dev.muster.cli.process.RunsDirectory;
import dev.muster.cli.rendezvous.RunPointer;
import dev.muster.master.job.Job;
import dev.muster.master.job.journal.JournalEntry;
import dev.muster.master.job.state.JobConfig;
import dev.muster.master.wiring.RunJournal;
import dev.muster.protocol.job.JobSpecException;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.StoredJob;
import dev.muster.simulator.replay.JournalReplay;
import dev.muster.simulator.replay.Replayed;
import java.io.IOException;
import java.io.PrintWriter;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** {@code muster drill replay}. */
@Command(
    name = "replay",
    description = "Replay a real run's journal and check that every decision comes out the same.",
    footer = {
      "",
      "Examples:",
      "  muster drill replay                      # the newest run",
      "  muster drill replay 20261121-093000-1f3a --verbose",
      "",
      "Exit codes: 0 same decisions, 1 different decisions, 2 usage error, 3"
          + " unreadable journal."
    })
final class DrillReplayCommand implements Callable<Integer> {
  @Mixin private HelpOption help;
  @Spec private CommandSpec spec;

  @Parameters(
      arity = "0..1",
      paramLabel = "RUN",
      description = "Run id or folder. Default: the newest.")
  private String run;

  @Option(names = "--verbose", description = "Print one line per decision.")
  private boolean verbose;

  @Override
  public Integer call() throws IOException {
    var out = spec.commandLine().getOut();
    var folder = withJournal(RunsDirectory.standard().find(run));
    var config = config(folder);
    var kept = journal(folder);
    var journal = kept.entries();
    var begin = begin(kept, config);
    out.println("replay of run " + folder.run() + ", " + folder.root());
    if (kept.balance() != null) {
      out.println("the journal was compacted: the replay starts from its state snapshot");
    }
    if (verbose) {
      out.printf(ROW, "entry", "time s", "gen", "node", "event", "decision");
    }
    var verdict = JournalReplay.play(begin, journal, entry -> tell(entry, out));
    out.printf("entries    %d, %.1f s of the run%n", verdict.entries(), seconds(journal));
    out.println("decisions  " + verdict.decisions() + " compared");
    verdict.firstDifference().ifPresent(first -> show(first, verdict.different(), out));
    out.println(
        verdict.same()
            ? "same: every decision came out as it was recorded"
            : "DIFFERENT: first at entry " + verdict.firstDifference().orElseThrow().number());
    out.flush();
    return verdict.same() ? ExitCodes.SUCCESS : ExitCodes.FAILED;
  }

  private static final String ROW = "%6s %9s %4s %-6s %-14s %s%n";

  /** Returns, for a named run, the folder of the node here that has last run a master. */
  private static RunFolder withJournal(RunFolder run) throws IOException {
    var pointer = RunPointer.read(run.root());
    return pointer.isEmpty()
        ? run
        : pointer.get().nodeFolders(run.root()).stream()
            .max(Comparator.comparingLong(node -> node.seatStatus().toFile().lastModified()))
            .orElse(run);
  }

  private static JobConfig config(RunFolder folder) {
    try {
      return JobConfig.of(folder.run(), StoredJob.started(folder));
    } catch (JobSpecException wrong) {
      throw UserError.broken("cannot read the run's job configuration: " + wrong.getMessage());
    }
  }

  private static Job begin(RunJournal.Kept kept, JobConfig config) {
    try {
      return kept.begin(config);
    } catch (IOException unreadable) {
      throw UserError.broken(
          ("cannot read the journal's state snapshot: %s; use the Muster version that"
                  + " wrote it")
              .formatted(unreadable.getMessage()));
    }
  }

  private static RunJournal.Kept journal(RunFolder folder) {
    try {
      var journal = RunJournal.kept(folder);
      if (journal.entries().isEmpty()) {
        throw UserError.broken("the journal is empty: folder=" + folder.journal());
      }
      return journal;
    } catch (IOException unreadable) {
      throw UserError.broken(unreadable.getMessage());
    }
  }

  private static double seconds(List<JournalEntry> journal) {
    return (journal.getLast().atNs() - journal.getFirst().atNs()) / 1e9;
  }

  private void tell(Replayed entry, PrintWriter out) {
    if (verbose) {
      entry.decided().forEach(decision -> row(entry, decision, out));
    }
  }

  private static void row(Replayed entry, String decision, PrintWriter out) {
    out.printf(
        Locale.ROOT,
        ROW,
        entry.number(),
        String.format(Locale.ROOT, "%.3f", entry.atNs() / 1e9),
        entry.generation(),
        entry.node().orElse("-"),
        entry.eventName(),
        decision);
  }

  private static void show(Replayed first, int different, PrintWriter out) {
    out.printf(
        Locale.ROOT,
        "first difference at entry %d, %.3f s: event=%s node=%s generation=%s%n",
        first.number(),
        first.atNs() / 1e9,
        first.eventName(),
        first.node().orElse("-"),
        first.generation());
    lines("recorded", first.recorded(), out);
    lines("came out", first.decided(), out);
    out.println(
        "different  " + different + " entries in all; later ones may follow from the first");
  }

  private static void lines(String title, List<String> decisions, PrintWriter out) {
    if (decisions.isEmpty()) {
      out.println("  " + title + "  nothing");
    }
    decisions.forEach(decision -> out.println("  " + title + "  " + decision));
  }
}
