package dev.muster.worker.preload;

import dev.muster.protocol.Exit;
import dev.muster.worker.process.LaunchSpec;
import dev.muster.worker.process.ProcessLauncher;
import dev.muster.worker.process.WorkerLauncher.Listener;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.function.LongConsumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The next process of one rank, which does the script's imports in advance ({@code
 * muster_spare.py}). It ends when its link closes. Any thread.
 */
public final class RankSpare implements Listener {
  private static final Logger LOG = LoggerFactory.getLogger(RankSpare.class);
  private static final long ANSWER_SECONDS = 10;

  final LaunchSpec spec;
  final String mark = ProcessLauncher.newMark();
  private final String form;
  private final LongConsumer onStart;
  private final BlockingQueue<List<String>> said = new LinkedBlockingQueue<>();
  private ProcessLauncher processes; // this field and the link are set at the fork
  private Frames link;
  volatile boolean isEnded;
  private volatile long pid;

  /**
   * Starts nothing yet.
   *
   * @param rank the start of the rank that the spare will replace
   * @param form that rank's place in its group as JSON, if the variables lack it; otherwise empty
   * @param logs folder of its output until it is a rank
   */
  RankSpare(LaunchSpec rank, String form, Path logs, LongConsumer onStart) {
    this.spec =
        new LaunchSpec(
            "", rank.command(), rank.environment(), logs, rank.input(), rank.graceNs(), true);
    this.form = form;
    this.onStart = onStart;
  }

  void order(ForkParent parent) throws IOException {
    for (var file : ProcessLauncher.logsOf(spec)) {
      Files.deleteIfExists(file); // the rank's output begins with these files
    }
    parent.orderSpare(mark, spec);
  }

  synchronized void adopt(ForkParent.News.Born born, ProcessLauncher launcher) {
    if (isEnded) {
      born.link().close();
    } else {
      link = born.link();
      processes = launcher;
      processes.adopt(born.rank(), spec, this);
    }
  }

  @Override
  public void started(long started) {
    pid = started;
    Thread.ofVirtual().name("spare").start(this::hear);
  }

  private void hear() {
    onStart.accept(pid);
    try {
      for (var words = link.receive(); !words.isEmpty(); words = link.receive()) {
        if (words.getFirst().equals("variables")) {
          link.send(List.of(String.join(" ", RankVariables.OF_ONE_START), form));
        } else {
          said.add(words);
        }
      }
    } catch (IOException closed) {
      // the launcher reports the exit
    }
  }

  @Override
  public void startFailed(String reason) {
    said.add(List.of("ended", reason));
  }

  @Override
  public void ended(Exit exit, long noticedNs) {
    said.add(List.of("ended", exit.toString()));
  }

  /** Returns {@code ready} with the costs of its imports, or another word with a reason. */
  List<String> awaitImports() throws InterruptedException {
    return said.take();
  }

  /** Returns false, and ends the process, if the rank has to be started otherwise. Blocks. */
  boolean become(LaunchSpec rank, Listener listener) {
    var variables = RankVariables.of(rank.environment());
    Object answer = "it was made for another start";
    try {
      if (rank.command().equals(spec.command())
          && variables.sameRankAs(RankVariables.of(spec.environment()))) {
        var words = new ArrayList<String>();
        ProcessLauncher.logsOf(rank).forEach(file -> words.add(file.toAbsolutePath().toString()));
        variables.ofOneStart().forEach((name, value) -> words.add(name + "=" + value));
        link.send(words);
        answer = said.poll(ANSWER_SECONDS, TimeUnit.SECONDS);
      }
    } catch (IOException | InterruptedException e) {
      answer = e;
    }
    if (!List.of("taken").equals(answer) || !processes.reassign(pid, listener)) {
      LOG.info("a rank is started without its spare: answer={}", answer);
      end();
      return false;
    }
    LOG.info("a spare has become a rank: pid={}", pid);
    try (var closing = link) {
      closing.send(List.of("go"));
    } catch (IOException ended) {
      // the listener gets the exit
    }
    return true;
  }

  synchronized void end() {
    isEnded = true;
    if (link != null) {
      link.close();
      processes.kill(pid);
    }
  }

  /** Returns 0 until the process runs. */
  long pid() {
    return pid;
  }
}
