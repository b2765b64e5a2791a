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
 * Where the threads of a process are, as its own runtime tells it: a JVM by the JDK's {@code jcmd},
 * a Python interpreter by its {@code faulthandler}, which needs no lock of the interpreter and so
 * answers for one that hangs, too. The process goes on as if nothing had happened.
 */
public final class Stacks {
  /** The same number as in {@code muster_stack.py}; it kills a process that has no handler. */
  static final int SIGNAL = 40;

  private static final String OWN_FILE = ".*/muster-stack-\\d+ \\(deleted\\)";
  private static final int BYTES_MAX = 1 << 18;
  private static final int PROCESSES_MAX = 8;
  private static final long PATIENCE_MS = 2000;
  private static final long LOOK_MS = 20;
  private static final int CALM_LOOKS = 3;

  private Stacks() {}

  /**
   * Returns the stacks of a worker, or of its descendants if the worker is a shell script.
   *
   * @throws IOException with why nothing is known
   */
  public static synchronized String of(long pid) throws IOException {
    var told = told(pid);
    if (told.isPresent()) {
      return told.get();
    }
    var all = new ArrayList<String>();
    var started =
        ProcessHandle.of(pid).stream().flatMap(ProcessHandle::descendants).limit(PROCESSES_MAX);
    for (var process : started.toList()) {
      told(process.pid()).ifPresent(text -> all.add("process " + process.pid() + "\n" + text));
    }
    if (all.isEmpty()) {
      throw new IOException(
          "process %d is no JVM, and no Python that has imported muster".formatted(pid));
    }
    return String.join("\n", all);
  }

  private static Optional<String> told(long pid) throws IOException {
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

  /** The file that it writes into: its own or its standard error, if it hears the signal. */
  private static Optional<Path> ofPython(long pid) {
    try {
      boolean python =
          Files.readSymbolicLink(Path.of("/proc/" + pid + "/exe"))
              .getFileName()
              .toString()
              .startsWith("python");
      var errors = Path.of("/proc/" + pid + "/fd/2");
      return python && hears(pid)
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

  private static boolean hears(long pid) throws IOException {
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

  /** It has no mark of its end, and is written at once. */
  private static void awaitEnd(FileChannel errors, long before) throws IOException {
    long untilNs = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(PATIENCE_MS);
    long size = before;
    int calm = 0;
    while (calm < CALM_LOOKS && System.nanoTime() < untilNs) {
      try {
        Thread.sleep(LOOK_MS);
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        return;
      }
      long now = errors.size();
      calm = now > before && now == size ? calm + 1 : 0;
      size = now;
    }
  }
}
