package dev.muster.cli.attach;

import dev.muster.cli.UserError;
import dev.muster.cli.console.RunsTable;
import dev.muster.master.console.ConsoleAddress;
import dev.muster.master.page.AnomalyText;
import dev.muster.protocol.run.MasterFile;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunState;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/** A run that a command is about. Every method reads the run's files again. */
public interface FoundRun {
  /** Returns what the user types to name this run. */
  String name();

  /** Returns how the run ended; empty while it has not. */
  Optional<Result> result() throws IOException;

  /** Returns the summary of the run's end, as {@code muster run} printed it. */
  List<String> summary(Result result, boolean managed) throws IOException;

  /** Returns a folder with the events and logs of a master, if this host sees one. */
  Optional<RunFolder> folder() throws IOException;

  /** Returns the folder with a worker's output, if this host sees it. */
  Optional<Path> logs(String worker) throws IOException;

  /** Returns the line of {@code muster list} for a run without a result, without waiting. */
  RunsTable.Row row(long startedMs) throws IOException;

  /** Returns a state as {@code muster list} prints it. */
  static String word(RunState state, List<String> inDoubt) {
    return AnomalyText.state(state.word(), inDoubt);
  }

  /** Returns the master if it is a process of this host that can answer for the whole run. */
  default Optional<MasterFile> localMaster() throws IOException {
    return Optional.empty();
  }

  /**
   * Finds the console of the master that leads.
   *
   * @return empty if no master runs
   * @throws UserError if one may run but cannot be reached; the message has what the files say
   */
  Optional<ConsoleAddress> console() throws IOException;

  /** Returns why a run without a result has no master, and how to continue it. */
  String whyNoMaster() throws IOException;

  /** Returns the {@link #console}, or throws a {@link UserError} that says why there is none. */
  default ConsoleAddress requireConsole() throws IOException {
    var console = console();
    if (console.isEmpty()) {
      throw UserError.failed(
          result().isPresent() ? "the run has ended: run=" + name() : whyNoMaster());
    }
    return console.get();
  }
}
