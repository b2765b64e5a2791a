package dev.muster.cli.process;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;

/**
 * A master or an agent that this command starts, restarts and ends. Its process has a session of
 * its own, so that a Ctrl-C at the terminal reaches this command alone. Its output goes to its log.
 * One thread.
 */
abstract sealed class Service permits MasterService, AgentService {
  private static final int LOG_LINES = 20;
  private static final long KILL_NS = TimeUnit.SECONDS.toNanos(5);

  /** Is asked before every start, because addresses change and files may have been deleted. */
  interface Command {
    List<String> prepare() throws IOException;
  }

  private final Command command;
  private final Path log; // null: its output goes to this command's console
  private final RestartLimit limit;
  private final Runnable onExit;
  private Process process;
  private OutOfMemory memory;
  private String death; // null: not looked into yet

  /**
   * Starts nothing yet.
   *
   * @param onExit runs on any thread whenever a process has ended
   */
  Service(Command command, Path log, RestartLimit limit, Runnable onExit) {
    this.command = command;
    this.log = log;
    this.limit = limit;
    this.onExit = onExit;
  }

  /** Starts the first process, or the successor of one that has ended. */
  protected void launch(ProcessBuilder.Redirect input) throws IOException {
    var builder =
        new ProcessBuilder(ownSession(command.prepare())).inheritIO().redirectInput(input);
    if (log != null) {
      builder
          .redirectErrorStream(true)
          .redirectOutput(ProcessBuilder.Redirect.appendTo(log.toFile()));
    }
    process = builder.start();
    memory = new OutOfMemory();
    death = null;
    process.onExit().thenRun(onExit);
  }

  /** setsid replaces itself by the command, so the process id is the command's own. */
  private static List<String> ownSession(List<String> command) {
    if (!Programs.onPath("setsid")) {
      return command;
    }
    var wrapped = new ArrayList<String>(command.size() + 1);
    wrapped.add("setsid");
    wrapped.addAll(command);
    return wrapped;
  }

  /** Counts a restart, unless there have been too many of late. */
  protected boolean takeRestart() {
    return limit.takes(System.nanoTime());
  }

  long pid() {
    return process.pid();
  }

  boolean alive() {
    return process.isAlive();
  }

  /** Of a process that has ended. */
  int exitValue() {
    return process.exitValue();
  }

  /** Returns how a process that has ended did so, for a message about its death. */
  String death() {
    if (death == null) {
      death = "died (exit value " + exitValue() + ")" + memory.remark(exitValue());
    }
    return death;
  }

  /** Sends a line; a process that is already gone does not mind. */
  protected void tell(String line) {
    try {
      OutputStream in = process.getOutputStream();
      in.write((line + "\n").getBytes(StandardCharsets.UTF_8));
      in.flush();
    } catch (IOException gone) {
      // its exit is noticed elsewhere
    }
  }

  /** Ends its standard input. */
  protected void closeInput() {
    try {
      process.getOutputStream().close();
    } catch (IOException gone) {
      // its exit is noticed elsewhere
    }
  }

  /** Sends SIGTERM. */
  protected void terminate() {
    process.toHandle().destroy();
  }

  protected List<ProcessHandle> descendants() {
    return process.descendants().toList();
  }

  void kill() {
    process.destroyForcibly();
  }

  /**
   * @return whether it ended in time
   */
  boolean await(long timeoutNs) throws InterruptedException {
    return process.waitFor(timeoutNs, TimeUnit.NANOSECONDS);
  }

  /** Waits for it to end, and kills it if it takes longer. */
  void awaitOrKill(long patienceNs) throws InterruptedException {
    if (!await(patienceNs)) {
      kill();
      await(KILL_NS);
    }
  }

  /** Returns whether its output goes to this command's console. */
  protected boolean isShown() {
    return log == null;
  }

  /** Returns the end of its log, for a message about its death. */
  String lastWords() {
    if (isShown()) {
      return "see its output above";
    }
    var tail = logTail(LOG_LINES);
    return "see "
        + log
        + (tail.isEmpty() ? "" : ", which ends with\n" + tail.indent(2).stripTrailing());
  }

  private String logTail(int lines) {
    try {
      var all = Files.readAllLines(log);
      return String.join("\n", all.subList(Math.max(0, all.size() - lines), all.size()));
    } catch (IOException unreadable) {
      return "";
    }
  }
}
