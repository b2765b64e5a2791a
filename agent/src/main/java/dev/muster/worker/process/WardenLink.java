package dev.muster.worker.process;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The agent's end of its {@link Warden}. A warden that ends is started anew with all groups; in
 * between, workers still end themselves by the lease in their control page. Any thread; writes a
 * pipe that is read at once.
 */
public final class WardenLink implements AutoCloseable {
  private static final Logger LOG = LoggerFactory.getLogger(WardenLink.class);
  private static final long END_SECONDS = 2;

  private final List<String> command;
  private final Path log;
  private final Map<Long, String> groups = new TreeMap<>(); // start and mark of each
  private Process warden;
  private OutputStream commands;
  private long leaseEndNs; // 0 before the first
  private String starting = "";
  private boolean closed;

  /**
   * Starts a warden with this JVM's own java and class path.
   *
   * @param report file the warden appends to when a lease ran out
   * @param log file of its own output
   */
  public WardenLink(Path report, Path log) throws IOException {
    this(javaCommand(report), log);
  }

  WardenLink(List<String> command, Path log) throws IOException {
    this.command = command;
    this.log = log;
    start();
  }

  private static List<String> javaCommand(Path report) {
    var command = new ArrayList<String>();
    String setsid = ProcessLauncher.findOnPath("setsid");
    if (setsid != null) {
      command.add(setsid); // a signal to the agent's group, such as Ctrl-C, must not reach it
    }
    command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
    command.addAll(
        List.of(
            "-Xmx16m",
            "-Xss512k",
            "-XX:+UseSerialGC",
            "-XX:TieredStopAtLevel=1",
            "-XX:-UsePerfData",
            "-XX:+UnlockDiagnosticVMOptions",
            "-XX:ArchiveRelocationMode=0", // the JDK's classes stay shared with other processes
            "-XX:CompileThresholdScaling=25", // these four keep the JVM's own threads asleep
            "-XX:+IgnoreUnrecognizedVMOptions",
            "-XX:AsyncDeflationInterval=60000",
            "-XX:ServiceThreadCleanupInterval=60000",
            "--enable-native-access=ALL-UNNAMED"));
    command.addAll(
        List.of(
            "-cp",
            System.getProperty("java.class.path"),
            Warden.class.getName(),
            report.toString()));
    return command;
  }

  private void start() throws IOException {
    var process =
        new ProcessBuilder(command)
            .redirectOutput(ProcessBuilder.Redirect.appendTo(log.toFile()))
            .redirectError(ProcessBuilder.Redirect.appendTo(log.toFile()))
            .start();
    Subreaper.leave(process);
    warden = process;
    commands = process.getOutputStream();
    process.onExit().thenAccept(this::ended);
  }

  private synchronized void ended(Process process) {
    if (closed || process != warden) {
      return;
    }
    try {
      start();
      if (leaseEndNs != 0) {
        write("lease " + Math.max(1, (leaseEndNs - System.nanoTime()) / 1_000_000));
      }
      if (!starting.isEmpty()) {
        write("starting " + starting);
      }
      groups.forEach((group, known) -> write("add " + group + " " + known));
    } catch (IOException e) {
      LOG.error(
          "the warden process is gone; if this agent dies, only lease expiry stops its workers", e);
    }
  }

  /**
   * A process is about to be started with this {@link LaunchMark}, one at a time; {@link #add} or
   * {@link #failed} follows.
   */
  synchronized void starting(String mark) {
    starting = mark;
    write("starting " + mark);
  }

  synchronized void failed() {
    write("failed");
    starting = "";
  }

  synchronized void add(long group, long startTicks, String mark) {
    starting = "";
    groups.put(group, startTicks + " " + mark);
    write("add " + group + " " + startTicks + " " + mark);
  }

  public synchronized void remove(long group) {
    groups.remove(group);
    write("remove " + group);
  }

  /**
   * @param leftMs how long the workers may run from now on
   */
  public synchronized void lease(long leftMs) {
    leaseEndNs = System.nanoTime() + leftMs * 1_000_000;
    write("lease " + Math.max(1, leftMs));
  }

  private void write(String line) {
    try {
      commands.write((line + "\n").getBytes(StandardCharsets.US_ASCII));
      commands.flush();
    } catch (IOException ended) {
      // its exit notice starts a new one, which is told of all groups
    }
  }

  synchronized long pid() {
    return warden.pid();
  }

  /** Ends the warden, which first kills every group that is left, and waits for that. */
  @Override
  public synchronized void close() {
    closed = true;
    try {
      commands.close();
      warden.waitFor(END_SECONDS, TimeUnit.SECONDS);
    } catch (IOException e) {
      warden.destroyForcibly();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}
