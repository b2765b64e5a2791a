package dev.muster.benchmarks.harness;

import dev.muster.cli.ExitCodes;
import dev.muster.cli.HelpOption;
import dev.muster.cli.UserError;
import dev.muster.protocol.job.ShellLine;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.LocalDate;
import java.util.Objects;
import java.util.concurrent.Callable;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/**
 * A command of {@code muster bench}, with its output, result file, scratch folder and exit code.
 */
public abstract class BenchmarkCommand implements Callable<Integer> {
  @Mixin private HelpOption help;
  @Spec private CommandSpec spec;

  @Option(
      names = "--results",
      paramLabel = "DIR",
      description =
          "Also append the output to <benchmark>_<cores>-cores_<date>.txt in this folder.")
  private Path results;

  private final StringBuffer output = new StringBuffer();
  private ScratchFolder scratch;
  private boolean keepsScratch;

  /**
   * Checks the options, calls {@link #sayHeading}, measures, and returns whether all checks held.
   */
  protected abstract boolean measure() throws Exception;

  @Override
  public final Integer call() throws Exception {
    boolean passed = false;
    try {
      passed = measure();
    } catch (IOException e) {
      // The message of a subclass is often only a path.
      throw UserError.failed(e.getClass() == IOException.class ? e.getMessage() : e.toString());
    } finally {
      releaseScratch(passed);
    }
    saveOutput();
    return passed ? ExitCodes.SUCCESS : ExitCodes.FAILED;
  }

  /** Prints the command, the machine and its load. */
  protected final void sayHeading() {
    sayCommand();
    Machine.lines().forEach(this::say);
  }

  /** Prints the line that repeats this measurement. */
  protected final void sayCommand() {
    var arguments = spec.root().commandLine().getParseResult().originalArgs();
    say("command: " + ShellLine.muster(arguments.toArray()));
  }

  /** Prints a line of the result at once. Any thread may call it. */
  protected final void say(Object line) {
    var out = spec.commandLine().getOut();
    out.println(line);
    out.flush();
    if (results != null) {
      output.append(line + "\n");
    }
  }

  /** Prints a line in the way of {@link Figures#format}. */
  protected final void say(String pattern, Object... values) {
    say(Figures.format(pattern, values));
  }

  /** Returns the stream for what is no part of the result. */
  protected final PrintWriter errors() {
    return spec.commandLine().getErr();
  }

  /** Saves what is printed from now on in this folder, unless the user has named another. */
  protected final void saveByDefaultIn(Path folder) {
    results = Objects.requireNonNullElse(results, folder);
  }

  /** Returns this command's absolute scratch folder, which is deleted if all checks hold. */
  protected final Path scratch() throws IOException {
    if (scratch == null) {
      scratch = ScratchFolder.inRuns();
    }
    return scratch.path();
  }

  /** Keeps the scratch folder even if all checks hold. */
  protected final void keepScratch() {
    keepsScratch = true;
  }

  /** Returns the absolute path that the user chose for lasting files, or for null a new one. */
  protected final Path chosenOrNew(Path chosen) {
    var own = Path.of("runs", spec.name() + "-" + ProcessHandle.current().pid());
    return Objects.requireNonNullElse(chosen, own).toAbsolutePath();
  }

  private void releaseScratch(boolean passed) {
    if (scratch == null) {
      return;
    }
    if (passed && !keepsScratch) {
      try {
        scratch.close();
      } catch (IOException e) {
        errors().println("cannot delete " + scratch.path() + ": " + e);
      }
    } else {
      say((passed ? "" : "FAILED; ") + "the files of the runs are in " + scratch.path());
    }
  }

  private void saveOutput() throws IOException {
    if (results != null) {
      var name = spec.name() + "_" + Runtime.getRuntime().availableProcessors() + "-cores_";
      var file = Files.createDirectories(results).resolve(name + LocalDate.now() + ".txt");
      Files.writeString(file, output, StandardOpenOption.CREATE, StandardOpenOption.APPEND);
    }
  }
}
