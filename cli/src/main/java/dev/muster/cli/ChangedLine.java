package dev.muster.cli;

import dev.muster.cli.rendezvous.JobIdentity;
import dev.muster.cli.rendezvous.NamedChange;
import dev.muster.cli.rendezvous.RendezvousStore;
import dev.muster.cli.rendezvous.Reopening;
import dev.muster.cli.rendezvous.RunRecord;
import dev.muster.master.wiring.SignedRevision;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.Revision;
import dev.muster.protocol.job.ShellLine;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunJson;
import dev.muster.protocol.wire.Secret;
import dev.muster.state.storage.Catalog;
import dev.muster.state.storage.ChangeLog;
import dev.muster.state.storage.Storages;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/**
 * A line that resumes a stopped run with another job. Other arguments for the same program are
 * taken at once. Any other change needs {@code --accept-changes}, and so does a run that has
 * succeeded, whose name may have been used again by mistake.
 */
record ChangedLine(JobInputs inputs, Consumer<String> say) {
  /** The file with the arguments of the newest line that has changed an unnamed run's arguments. */
  private static final String LAST_LINE = "line-arguments.json";

  /** Returns the record of a named run, with the line's job if the run can take that job. */
  RunRecord take(RunRecord record, JobSpec line, RendezvousStore signed, Secret ofRun)
      throws IOException, InterruptedException {
    var change = JobIdentity.change(record.job(), line).orElse(null);
    if (change == null || !change.isOfArguments() && !inputs.accepts()) {
      return record;
    }
    boolean hasSucceeded = record.outcome() != null && record.outcome().succeeded();
    if (hasSucceeded && !inputs.accepts()) {
      throw JobInputs.refusalOfNamed(record.name(), change.text());
    }
    var effective = JobIdentity.change(NamedChange.inForce(signed, record, line), line);
    if (NamedChange.propose(signed, record, line)) {
      if (hasSucceeded) {
        Reopening.propose(signed, signed.record().orElseThrow(), "the job has changed");
      }
      if (effective.isPresent()) {
        record(
            signed.place(),
            new ChangeLog(Storages.smallFiles(signed.place()), ofRun),
            effective.get().text());
      }
    }
    return signed.record().orElseThrow();
  }

  /**
   * Gives a stopped run without a name these arguments, as a reload would. A line that repeats the
   * line before it leaves the arguments of a reload in force.
   */
  void take(RunFolder folder, List<String> arguments) throws IOException {
    var files = Storages.smallFiles(folder.root().toString());
    var started = argumentsOf(JobFile.started(folder).spec());
    var last = files.read(LAST_LINE);
    if (arguments.equals(last.isEmpty() ? started : RunJson.value(last.get(), List.class))) {
      return;
    }
    var stored = files.read(SignedRevision.FILE);
    var former = stored.isEmpty() ? Revision.NONE : RunJson.value(stored.get(), Revision.class);
    var before = Objects.requireNonNullElse(former.arguments(), started);
    if (!arguments.equals(before)) {
      files.write(
          SignedRevision.FILE,
          RunJson.bytes(former.next(former.number() + 1, arguments, Map.of())));
      var log = new ChangeLog(files, Secret.read(folder.secret()));
      record(
          CheckpointFolder.ofRun(folder),
          log,
          JobIdentity.ofArguments(line(before), line(arguments)));
    }
    files.write(LAST_LINE, RunJson.bytes(arguments));
  }

  /** Returns the words after the job's script, module or class; none if that word is not found. */
  static List<String> argumentsOf(JobSpec job) {
    var command = job.worker().command();
    int first = Revision.firstArgument(command);
    return first < 0 ? List.of() : command.subList(first, command.size());
  }

  private static String line(List<String> words) {
    return words.stream().map(ShellLine::quoted).collect(Collectors.joining(" "));
  }

  private void record(String checkpoints, ChangeLog log, String text) throws IOException {
    var catalog = new Catalog(Storages.open(checkpoints));
    long step = catalog.newestStep();
    catalog.markBeforeChange(step);
    log.add(step, text);
    say.accept("the run continues with a change: " + text);
  }
}
