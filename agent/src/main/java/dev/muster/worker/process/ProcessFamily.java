package dev.muster.worker.process;

import dev.muster.os.Posix;
import dev.muster.os.ProcessStat;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * A process that was started here, and its descendants: the processes of its group, and the
 * processes that have left the group, as daemons do, but bear its {@link LaunchMark}.
 *
 * <p>The signal to end goes to that process first and alone: data loaders that end with a rank
 * break the checkpoint that it saves. Once it has ended, the remaining processes are signalled,
 * each time those whose parents are gone: a wrapper may end before the program that it runs. Shells
 * forward no signal, so the programs that they run are signalled with them.
 *
 * <p>Any thread.
 */
final class ProcessFamily {
  private static final Set<String> SHELLS =
      Set.of("sh", "bash", "dash", "ash", "zsh", "ksh", "mksh", "busybox");

  private final long leader;
  private final String mark;
  private final Set<Long> asked = new HashSet<>();
  private int signal; // the signal by which it was asked to end; 0: not asked yet

  ProcessFamily(long leader, String mark) {
    this.leader = leader;
    this.mark = mark;
  }

  /** Signals the process to end or, if it has ended, the processes that it left behind. */
  synchronized void ask(int by) {
    signal = by;
    asked.clear();
    if (ProcessStat.of(leader).filter(s -> !s.zombie()).isPresent()) {
      askWithWhatItRuns(leader);
    } else {
      askNext(living());
    }
  }

  synchronized boolean asked() {
    return signal != 0;
  }

  /**
   * Polled after the process has ended: signals the remaining processes whose turn it is.
   *
   * @return whether all processes of the family have ended
   */
  synchronized boolean gone() {
    var living = living();
    if (signal != 0 && living.stream().noneMatch(p -> asked.contains(p.pid()))) {
      askNext(living);
    }
    return living.isEmpty();
  }

  /** Returns whether a process of the group lives; a daemon has left the group. */
  boolean groupLives() {
    return ProcessStat.all().stream().anyMatch(p -> !p.zombie() && p.group() == leader);
  }

  private void askNext(List<ProcessStat> living) {
    var pids = living.stream().map(ProcessStat::pid).collect(Collectors.toSet());
    living.stream()
        .filter(p -> !pids.contains(p.parent()))
        .forEach(p -> askWithWhatItRuns(p.pid()));
  }

  private void askWithWhatItRuns(long pid) {
    var children = isShell(pid) ? ProcessStat.childrenOf(pid) : List.<ProcessStat>of();
    asked.add(pid);
    Posix.kill(pid, ignores(pid, signal) ? Posix.SIGTERM : signal);
    children.forEach(child -> askWithWhatItRuns(child.pid()));
  }

  private static boolean isShell(long pid) {
    return ProcessHandle.of(pid)
        .flatMap(process -> process.info().command())
        .map(program -> SHELLS.contains(Path.of(program).getFileName().toString()))
        .orElse(false);
  }

  /** Whether the process ignores the signal, as a script's background jobs do with SIGINT. */
  private static boolean ignores(long pid, int signal) {
    try (var lines = Files.lines(Path.of("/proc", Long.toString(pid), "status"))) {
      return lines
          .filter(line -> line.startsWith("SigIgn:"))
          .map(line -> Long.parseUnsignedLong(line.substring(7).strip(), 16))
          .anyMatch(mask -> (mask >>> (signal - 1) & 1) != 0);
    } catch (IOException | RuntimeException gone) {
      return false;
    }
  }

  /**
   * Sends SIGKILL to the group at once.
   *
   * @return whether the group existed
   */
  boolean killGroup() {
    return Posix.killGroup(leader, Posix.SIGKILL);
  }

  private List<ProcessStat> living() {
    return ProcessStat.all().stream()
        .filter(process -> !process.zombie())
        .filter(process -> process.group() == leader || LaunchMark.bears(process.pid(), mark))
        .toList();
  }
}
