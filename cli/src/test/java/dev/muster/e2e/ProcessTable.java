package dev.muster.e2e;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Pattern;

/** The processes of this machine, as /proc shows them. */
public final class ProcessTable {
  private ProcessTable() {}

  /** As in the time or the process number that the names of test runs have. */
  private static final Pattern UNIQUE = Pattern.compile("\\d{6}");

  /** A name for the folder of a run by which its processes are found, and nobody else's. */
  public static String unique(String what) {
    return what + "-" + ProcessHandle.current().pid() + "-" + System.nanoTime();
  }

  /**
   * Living processes that name {@code text} in their command line or environment: all that belongs
   * to one run.
   *
   * @throws IllegalArgumentException processes that have nothing to do with it could name it too;
   *     whoever asks may kill what is found
   */
  public static List<ProcessHandle> naming(String text) {
    if (!UNIQUE.matcher(text).find()) {
      throw new IllegalArgumentException("no name that only one run can have: " + text);
    }
    long self = ProcessHandle.current().pid();
    return ProcessHandle.allProcesses()
        .filter(process -> process.pid() != self)
        .filter(process -> contains(process, "cmdline", text) || contains(process, "environ", text))
        .filter(ProcessTable::runs)
        .toList();
  }

  private static boolean contains(ProcessHandle process, String file, String text) {
    try {
      var bytes = Files.readAllBytes(Path.of("/proc", "" + process.pid(), file));
      return new String(bytes, StandardCharsets.ISO_8859_1).contains(text);
    } catch (IOException goneOrSomebodyElses) {
      return false;
    }
  }

  /** Alive and no zombie. */
  static boolean runs(ProcessHandle process) {
    return process.isAlive() && runs(process.pid());
  }

  /** There is such a process and it is no zombie. */
  static boolean runs(long pid) {
    try {
      var stat = Files.readString(Path.of("/proc", "" + pid, "stat"), StandardCharsets.ISO_8859_1);
      return stat.charAt(stat.lastIndexOf(')') + 2) != 'Z';
    } catch (IOException gone) {
      return false;
    }
  }

  /** SIGKILL at once, without a process of its own; false when it was gone already. */
  static boolean kill(long pid) {
    return ProcessHandle.of(pid).map(ProcessHandle::destroyForcibly).orElse(false);
  }

  /** Signals one of several processes, which may end when another of them continues. */
  static void signalIfAlive(long pid, String signal) {
    try {
      signal(pid, signal);
    } catch (AssertionError failed) {
      if (runs(pid)) {
        throw failed;
      }
    }
  }

  /**
   * @param signal name without SIG, for example STOP
   */
  static void signal(long pid, String signal) {
    try {
      var kill = new ProcessBuilder("kill", "-" + signal, "" + pid).inheritIO().start();
      if (kill.waitFor() != 0) {
        throw new AssertionError("cannot signal: pid=" + pid + " signal=" + signal);
      }
    } catch (IOException | InterruptedException e) {
      throw new AssertionError("cannot signal: pid=" + pid + " signal=" + signal, e);
    }
  }
}
