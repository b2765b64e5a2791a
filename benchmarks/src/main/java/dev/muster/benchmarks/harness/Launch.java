package dev.muster.benchmarks.harness;

import dev.muster.cli.hosts.TestHosts;
import dev.muster.cli.process.JavaCommand;
import dev.muster.worker.link.FreePort;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/** Builds a command with its folder and environment, and starts it. */
public final class Launch {
  /**
   * Gives each of torchrun's attempts a new store. In the shared one, the restarted ranks of
   * PyTorch 2.13 find the addresses of the dead ranks and never connect.
   */
  public static final Map<String, String> UNSHARED_STORE =
      Map.of("TORCH_DISABLE_SHARE_RDZV_TCP_STORE", "1");

  /** Gives a peer the heap settings that Muster applies on CPUs, where they save page faults. */
  public static final Map<String, String> UNTRIMMED_HEAP =
      Map.of("MALLOC_TRIM_THRESHOLD_", "" + (1L << 40), "MALLOC_MMAP_THRESHOLD_", "" + (32 << 20));

  private final ProcessBuilder builder;

  private Launch(List<String> command) {
    builder = new ProcessBuilder(new ArrayList<>(command));
  }

  /** Begins with these words. */
  public static Launch of(List<String> command) {
    return new Launch(command);
  }

  /** Begins with a program and its arguments. */
  public static Launch program(Object... words) {
    return of(List.of()).with(words);
  }

  /** Begins with a command of this build of Muster, such as {@code run}. */
  public static Launch muster(String command, Object... arguments) {
    return of(JavaCommand.service(command)).with(arguments);
  }

  /** Begins with the torchrun of this Python. */
  public static Launch torchrun(String python) {
    return program(python, "-m", "torch.distributed.run");
  }

  /** Returns a port on which nothing listens at this moment. */
  public static int freePort() throws IOException {
    return FreePort.pick();
  }

  /** Appends each of these as one word. */
  public Launch with(Object... arguments) {
    return with(Stream.of(arguments).map(Object::toString).toList());
  }

  /** Appends these words. */
  public Launch with(List<String> arguments) {
    builder.command().addAll(arguments);
    return this;
  }

  /** Puts a program in front that runs the rest, such as {@code setsid}. */
  public Launch under(List<String> prefix) {
    builder.command().addAll(0, prefix);
    return this;
  }

  /** Moves the command, which must be complete, into a folder of a test host. */
  public Launch on(TestHosts hosts, String host, Path folder) throws IOException {
    builder.command(hosts.command(host, folder, builder.command()));
    return this;
  }

  /** Sets the working directory. */
  public Launch in(Path folder) {
    builder.directory(folder.toFile());
    return this;
  }

  /** Sets a variable of the environment. */
  public Launch env(String name, Object value) {
    return env(Map.of(name, value.toString()));
  }

  /** Sets variables of the environment. */
  public Launch env(Map<String, String> variables) {
    builder.environment().putAll(variables);
    return this;
  }

  /** Names the Python with which a launcher starts scripts. */
  public Launch python(String program) {
    return env("PYTHON_EXEC", program);
  }

  /** Returns the builder behind it, for pipes and other rare settings. */
  public ProcessBuilder builder() {
    return builder;
  }

  /** Starts it, and appends all that it prints to this file. */
  public Process start(Path log) throws IOException {
    return builder
        .redirectErrorStream(true)
        .redirectOutput(ProcessBuilder.Redirect.appendTo(log.toFile()))
        .start();
  }

  /** Does the same as {@link #run(Duration)} without a limit. */
  public String run() throws IOException {
    return run(Processes.FOREVER);
  }

  /**
   * Runs it to its end without input, and returns its standard output.
   *
   * @throws IOException with all that it printed, if it fails or is killed at the limit
   */
  public String run(Duration limit) throws IOException {
    // A daemon that it leaves behind would keep a pipe open.
    try (var files = new ScratchFolder(Files.createTempDirectory("muster-bench-"))) {
      var out = files.path().resolve("out");
      var err = files.path().resolve("err");
      var process = builder.redirectOutput(out.toFile()).redirectError(err.toFile()).start();
      process.getOutputStream().close();
      boolean inTime = Processes.awaitOrKill(process, limit);
      if (inTime && process.exitValue() == 0) {
        return Logs.text(out);
      }
      var command = String.join(" ", builder.command());
      var end =
          inTime
              ? "ended with exit code " + process.exitValue()
              : "took over " + limit.toSeconds() + " s";
      throw new IOException(command + " " + end + ": " + (Logs.text(out) + Logs.text(err)).strip());
    }
  }

  /** Runs it to its end, and returns whether it exists and has succeeded. */
  public boolean succeeds() {
    try {
      run();
      return true;
    } catch (IOException failed) {
      return false;
    }
  }
}
