package dev.muster.worker.preload;

import dev.muster.protocol.Exit;
import dev.muster.worker.process.LaunchSpec;
import dev.muster.worker.process.LowPriority;
import dev.muster.worker.process.ProcessLauncher;
import dev.muster.worker.process.WorkerLauncher;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BiConsumer;

/** The next process of one rank ({@code muster_standby.py}). It ends when its link closes. */
final class Standby implements WorkerLauncher.Listener {
  /** What it says, and {@code ended} with its exit. */
  static final String ENDED = "ended";

  private final LaunchSpec spec;
  private final RankVariables variables;
  private final String mark = ProcessLauncher.newMark();
  private final BiConsumer<Standby, List<String>> heard;
  private volatile Frames link;
  private volatile long pid;
  private volatile LowPriority priority;

  /**
   * Starts nothing yet.
   *
   * @param rank the start that it follows
   * @param logs folder of its output until it is a rank
   * @param heard called from other threads
   */
  Standby(LaunchSpec rank, Path logs, BiConsumer<Standby, List<String>> heard) {
    this.spec =
        new LaunchSpec(
            "", rank.command(), rank.environment(), logs, rank.input(), rank.graceNs(), true);
    this.variables = RankVariables.of(rank.environment());
    this.heard = heard;
  }

  void order(ForkParent parent) throws IOException {
    for (var file : ProcessLauncher.logsOf(spec)) {
      Files.deleteIfExists(file); // the rank's output begins with them
    }
    parent.orderStandby(mark, spec);
  }

  boolean is(ForkParent.News.Born born) {
    return mark.equals(born.mark());
  }

  boolean forked() {
    return link != null;
  }

  void adopt(ForkParent.News.Born born, ProcessLauncher processes) {
    link = born.link();
    processes.adopt(born.rank(), spec, this);
  }

  @Override
  public void started(long started) {
    pid = started;
    priority = new LowPriority(started);
    Thread.ofVirtual().name("standby").start(this::hear);
  }

  private void hear() {
    try {
      for (var said = link.receive(); !said.isEmpty(); said = link.receive()) {
        if (said.getFirst().equals("variables")) {
          link.send(List.of(String.join(" ", variables.unknownToStandby()) + " "));
        } else {
          heard.accept(this, said);
        }
      }
    } catch (IOException closed) {
      // its exit is told
    }
  }

  @Override
  public void startFailed(String reason) {
    heard.accept(this, List.of(ENDED, reason));
  }

  @Override
  public void ended(Exit exit, long noticedNs) {
    heard.accept(this, List.of(ENDED, exit.toString()));
  }

  /** Whether it can become this rank. */
  boolean fits(LaunchSpec rank) {
    return rank.command().equals(spec.command())
        && RankVariables.of(rank.environment()).sameRankAs(variables);
  }

  /** It answers whether its files are unchanged, and then waits for {@link #become}. */
  void offer(LaunchSpec rank) throws IOException {
    priority.end();
    var words = new ArrayList<String>();
    ProcessLauncher.logsOf(rank).forEach(file -> words.add(file.toAbsolutePath().toString()));
    RankVariables.of(rank.environment())
        .ofOneStart()
        .forEach((name, value) -> words.add(name + "=" + value));
    link.send(words);
  }

  /** Returns false if it has ended, and the rank has to be started otherwise. */
  boolean become(LaunchSpec rank, WorkerLauncher.Listener listener, ProcessLauncher processes) {
    if (!processes.reassign(pid, listener)) {
      return false;
    }
    try (var closing = link) {
      closing.send(List.of("go"));
    } catch (IOException ended) {
      // the listener hears of its exit
    }
    return true;
  }

  void end(ProcessLauncher processes) {
    if (link != null) {
      link.close();
    }
    processes.kill(pid);
  }

  /** 0 until it runs. */
  long pid() {
    return pid;
  }

  Path logs() {
    return spec.logs();
  }
}
