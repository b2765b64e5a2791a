package dev.muster.worker.process;

import dev.muster.os.Posix;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/**
 * Reads the stacks of a process's threads from its own runtime: from a JVM with the JDK's {@code
 * jcmd}, and from Python with its {@code faulthandler}, which needs no interpreter lock and so also
 * works in a hung process. The process continues undisturbed.
 */
public final class Stacks {
  /** The same number as in {@code muster_stack.py}; it kills a process that has no handler. */
  static final int SIGNAL = 40;

  private static final String OWN_FILE = ".*/muster-stack-\\d+ \\(deleted\\)";
  private static final int BYTES_MAX = 1 << 18;
  private static final int PROCESSES_MAX = 8;
  private static final long PATIENCE_MS = 2000;
  private static final long POLL_MS = 20;
  private static final int UNCHANGED_POLLS = 3;

  private Stacks() {}

  /**
   * Returns the stacks of a worker, or of its descendants if the worker is a shell script.
   *
   * @throws IOException the stacks cannot be read; the message says why
   */
  public static synchronized String of(long pid) throws IOException {
    var stacks = stacksOf(pid);
    if (stacks.isPresent()) {
      return stacks.get();
    }
    var all = new ArrayList<String>();
    var started =
        ProcessHandle.of(pid).stream().flatMap(ProcessHandle::descendants).limit(PROCESSES_MAX);
    for (var process : started.toList()) {
      stacksOf(process.pid()).ifPresent(text -> all.add("process " + process.pid() + "\n" + text));
    }
    if (all.isEmpty()) {
      throw new IOException(
          "process %d is no JVM, and no Python that has imported muster".formatted(pid));
    }
    return String.join("\n", all);
  }

  private static Optional<String> stacksOf(long pid) throws IOException {
    var file = ofPython(pid);
    if (file.isPresent()) {
      return Optional.of(python(pid, file.get()));
    }
    return isJava(pid) ? Optional.of(java(pid)) : Optional.empty();
  }

  // ---- Java

  private static boolean isJava(long pid) {
    try {
      return Files.readSymbolicLink(Path.of("/proc/" + pid + "/exe")).endsWith("java");
    } catch (IOException gone) {
      return false;
    }
  }

  private static String java(long pid) throws IOException {
    var jcmd = Path.of(System.getProperty("java.home"), "bin", "jcmd");
    if (!Files.isExecutable(jcmd)) {
      throw new IOException("this Java has no jcmd: home=" + System.getProperty("java.home"));
    }
    return ExternalCommand.ask(List.of(jcmd.toString(), Long.toString(pid), "Thread.print"));
  }

  // ---- Python

  /**
   * Returns the file to which Python dumps its stacks: a private file, or its standard error. Empty
   * if it has no handler for the signal.
   */
  private static Optional<Path> ofPython(long pid) {
    try {
      boolean python =
          Files.readSymbolicLink(Path.of("/proc/" + pid + "/exe"))
              .getFileName()
              .toString()
              .startsWith("python");
      var errors = Path.of("/proc/" + pid + "/fd/2");
      return python && handlesSignal(pid)
          ? ownFile(pid).or(() -> Optional.of(errors).filter(Files::isRegularFile))
          : Optional.empty();
    } catch (IOException gone) {
      return Optional.empty();
    }
  }

  /** A rank that has connected to its agent keeps its stacks out of its log. */
  private static Optional<Path> ownFile(long pid) throws IOException {
    try (var descriptors = Files.list(Path.of("/proc/" + pid + "/fd"))) {
      return descriptors.filter(Stacks::isOwnFile).findAny();
    }
  }

  private static boolean isOwnFile(Path descriptor) {
    try {
      return Files.readSymbolicLink(descriptor).toString().matches(OWN_FILE);
    } catch (IOException closed) {
      return false;
    }
  }

  private static boolean handlesSignal(long pid) throws IOException {
    for (var line : Files.readAllLines(Path.of("/proc/" + pid + "/status"))) {
      if (line.startsWith("SigCgt:")) {
        long caught = Long.parseUnsignedLong(line.substring("SigCgt:".length()).strip(), 16);
        return (caught >> SIGNAL - 1 & 1) == 1;
      }
    }
    return false;
  }

  private static String python(long pid, Path file) throws IOException {
    try (var errors = FileChannel.open(file, StandardOpenOption.READ)) {
      final long before = errors.size();
      if (!Posix.kill(pid, SIGNAL)) {
        throw new IOException("process " + pid + " has ended");
      }
      awaitEnd(errors, before);
      var text = ByteBuffer.allocate((int) Math.min(errors.size() - before, BYTES_MAX));
      while (text.hasRemaining() && errors.read(text, before + text.position()) > 0) {
        // a file may be read piece by piece
      }
      if (text.position() == 0) {
        throw new IOException(
            "process %d does not answer: it is stopped, or gets no processor".formatted(pid));
      }
      var threads = new String(text.array(), 0, text.position(), StandardCharsets.UTF_8).strip();
      // Python lists the newest thread first, and so the script's own thread last.
      return String.join("\n\n", List.of(threads.split("\n\n")).reversed()) + "\n";
    }
  }

  /** Waits until the file stops growing: a dump has no end marker, but is written at once. */
  private static void awaitEnd(FileChannel errors, long before) throws IOException {
    long untilNs = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(PATIENCE_MS);
    long size = before;
    int unchanged = 0;
    while (unchanged < UNCHANGED_POLLS && System.nanoTime() < untilNs) {
      try {
        Thread.sleep(POLL_MS);
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        return;
      }
      long now = errors.size();
      unchanged = now > before && now == size ? unchanged + 1 : 0;
      size = now;
    }
  }
}
