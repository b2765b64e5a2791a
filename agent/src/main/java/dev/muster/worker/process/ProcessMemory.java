package dev.muster.worker.process;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;

/**
 * What a process has in memory, as {@code /proc/PID/smaps_rollup} tells it.
 *
 * @param sharedBytes that other processes map as well
 * @param ownBytes that would be free without it
 * @param proportionalBytes its part of all, each shared page divided by its users: what several
 *     processes need together is the sum
 */
public record ProcessMemory(long sharedBytes, long ownBytes, long proportionalBytes) {
  private static final long KIB = 1024;

  /** Bytes by which a process's resident memory is below its peak; 0 when it is gone. */
  public static long belowPeak(long pid) {
    try {
      long bytes = 0;
      for (var line : Files.readAllLines(Path.of("/proc", Long.toString(pid), "status"))) {
        var words = line.split("\\s+");
        switch (words[0]) {
          case "VmHWM:" -> bytes += Long.parseLong(words[1]) * KIB;
          case "VmRSS:" -> bytes -= Long.parseLong(words[1]) * KIB;
          default -> {}
        }
      }
      return bytes;
    } catch (IOException gone) {
      return 0;
    }
  }

  /** Empty when there is no such process, or it belongs to another user. */
  public static Optional<ProcessMemory> of(long pid) {
    try {
      long shared = 0;
      long own = 0;
      long proportional = 0;
      for (var line : Files.readAllLines(Path.of("/proc", Long.toString(pid), "smaps_rollup"))) {
        var words = line.split("\\s+");
        if (words.length != 3 || !words[2].equals("kB")) {
          continue;
        }
        long bytes = Long.parseLong(words[1]) * KIB;
        switch (words[0]) {
          case "Shared_Clean:", "Shared_Dirty:" -> shared += bytes;
          case "Private_Clean:", "Private_Dirty:" -> own += bytes;
          case "Pss:" -> proportional = bytes;
          default -> {} // parts of these
        }
      }
      return Optional.of(new ProcessMemory(shared, own, proportional));
    } catch (IOException | RuntimeException gone) {
      return Optional.empty();
    }
  }
}
