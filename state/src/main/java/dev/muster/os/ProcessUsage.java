package dev.muster.os;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.stream.Stream;

/**
 * The CPU time and I/O of processes since their start, from /proc, including the children that they
 * have reaped.
 *
 * @param bytes read and written
 */
public record ProcessUsage(long cpuNs, long bytes) {
  private static final ProcessUsage NONE = new ProcessUsage(0, 0);
  private static final long TICK_NS = 10_000_000L;
  private static final int FIRST_TIME = 11; // of four, counted from the field after the name

  /** Returns the usage of one process; zero if the process is gone. */
  public static ProcessUsage of(long pid) {
    String stat = read(pid, "stat");
    long ticks =
        Arrays.stream(stat.substring(stat.lastIndexOf(')') + 1).trim().split(" "))
            .skip(FIRST_TIME)
            .limit(4)
            .mapToLong(Long::parseLong)
            .sum();
    return new ProcessUsage(ticks * TICK_NS, io(pid, "rchar|wchar|read_bytes"));
  }

  /**
   * Returns the usage of a process and its descendants. This method reads a file of each process of
   * the host.
   */
  public static ProcessUsage withDescendants(long pid) {
    return family(pid)
        .map(process -> of(process.pid()))
        .reduce(NONE, (a, b) -> new ProcessUsage(a.cpuNs + b.cpuNs, a.bytes + b.bytes));
  }

  /**
   * Returns a counter that grows while a process or a descendant writes. Most bytes count twice:
   * {@code wchar} grows only when a call returns, and {@code write_bytes} only on some file
   * systems.
   */
  public static long writesWithDescendants(long pid) {
    return family(pid).mapToLong(process -> io(process.pid(), "wchar|write_bytes")).sum();
  }

  private static Stream<ProcessHandle> family(long pid) {
    return ProcessHandle.of(pid).stream()
        .flatMap(process -> Stream.concat(Stream.of(process), process.descendants()));
  }

  private static long io(long pid, String fields) {
    return read(pid, "io")
        .lines()
        .filter(line -> line.matches("(" + fields + "): .*"))
        .mapToLong(line -> Long.parseLong(line.substring(line.indexOf(' ') + 1)))
        .sum();
  }

  private static String read(long pid, String file) {
    try {
      return Files.readString(Path.of("/proc", Long.toString(pid), file));
    } catch (IOException gone) {
      return "";
    }
  }
}
