package dev.muster.cli.process;

import dev.muster.cli.ExitCodes;
import dev.muster.cli.console.Screen;
import dev.muster.cli.console.Summary;
import dev.muster.cli.container.ContainerProcess;
import dev.muster.cli.torchrun.RankOutput;
import dev.muster.master.job.end.JobEndDecision;
import dev.muster.os.SignalBurst;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.ShellLine;
import dev.muster.protocol.run.FileCopies;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunState;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.TimeUnit;

/**
 * Follows a run from its first group to its result; passes Ctrl-C on. One thread; what is shown has
 * its own.
 */
public final class RunSession {
  private static final long POLL_NS = TimeUnit.MILLISECONDS.toNanos(100);
  private static final long FULL_BYTES = 1L << 20;
  private static final long COPY_NS = TimeUnit.SECONDS.toNanos(2);
  private static final long END_NS = TimeUnit.SECONDS.toNanos(20);

  private final RunFolder folder;
  private final RunProcesses processes;
  private final Interrupts interrupts;
  private final RunReader reader;
  private final RunDisplay display;
  private final FileCopies copies;
  private final boolean managed;
  private long copiedNs = System.nanoTime() - COPY_NS;
  private FinalCheckpoint checkpoint; // null: not verified
  private int signal;
  private long signalledNs;
  private boolean offered; // to be killed
  private boolean deserted;
  private Long agentsGoneNs; // null: some are there
  private Set<Integer> passedOn = Set.of();

  /**
   * @param worker what it runs: the output of scripts is shown, that of our own trainers is not
   * @param choice of that output
   * @param attempts where it is found as well
   */
  public RunSession(
      RunFolder folder,
      RunProcesses processes,
      Interrupts interrupts,
      Screen screen,
      JobSpec.WorkerSpec worker,
      RankOutput choice,
      AttemptFolders attempts) {
    this.folder = folder;
    this.processes = processes;
    this.interrupts = interrupts;
    this.managed = worker.managed();
    this.copies = FileCopies.of(folder);
    this.reader = new RunReader(folder);
    this.display = new RunDisplay(folder, screen, worker, choice, attempts);
  }

  /**
   * Signals that the ranks of a plain command hear as well, instead of SIGTERM.
   *
   * @return this
   */
  public RunSession passingOn(Set<Integer> signals) {
    passedOn = Set.copyOf(signals);
    return this;
  }

  /**
   * A run counts as succeeded only if its final checkpoint is still where the job saves.
   *
   * @return this
   */
  public RunSession verifying(JobSpec.Checkpoint settings) {
    checkpoint = new FinalCheckpoint(folder, settings, managed);
    return this;
  }

  /**
   * What a former master of this run wrote, and what its workers printed, is no news.
   *
   * @return this
   */
  public RunSession afterOldEvents() throws IOException {
    display.skipOld();
    return this;
  }

  /**
   * Until the result is there, the master is gone for good, or a second Ctrl-C. Returns the exit
   * code of the command.
   */
  public int follow() throws IOException, InterruptedException {
    display.start();
    processes.onExit(interrupts::wake);
    interrupts.wake(); // one may have ended already
    while (true) {
      boolean alive =
          processes.masterAlive(); // before the result: a master that is gone wrote it earlier
      var result = reader.result();
      if (result.isPresent()) {
        return end(result.get());
      }
      if (!alive && !restoreFolder()) {
        return folderLost();
      }
      if (!alive && !anotherMaster()) {
        return masterLost();
      }
      int next = interrupts.await(signal == 0 && !processes.lacksAgent() ? COPY_NS : POLL_NS);
      if (next != 0 && signal != 0) {
        return killed();
      }
      if (next != 0) {
        signal = next;
        signalledNs = System.nanoTime();
        display.say(managed ? "stopping at the next step" : "stopping: the ranks get the signal");
        processes.master().stopRun(passedOn.contains(next) ? next : 0);
      }
      offerToKill();
      refreshCopies();
      restartAgents();
      stopWhenDeserted();
    }
  }

  private void refreshCopies() {
    if (System.nanoTime() - copiedNs >= COPY_NS) {
      copiedNs = System.nanoTime();
      copies.refresh();
    }
  }

  /** A living master repairs the run folder itself. False: it is gone for good. */
  private boolean restoreFolder() {
    if (copies.missing().isEmpty()) {
      return true;
    }
    try {
      RunFolder.complete(folder.root());
      copies.restore();
      display.say("the run folder " + folder.root() + " was deleted: Muster recreated it");
      return true;
    } catch (IOException impossible) {
      return false;
    }
  }

  /** No master can start without the folder; the agents end when they have found none. */
  private int folderLost() throws IOException, InterruptedException {
    show(
        List.of(
            "failed: the run folder %s is gone and cannot be recreated, so the run ends without a"
                    .formatted(folder.root())
                + " result; checkpoints outside that folder are kept; check that its file system"
                + " is mounted and writable"));
    return signal == 0 ? ExitCodes.REQUEUE : ExitCodes.signal(signal);
  }

  /** Returns false if the user wants the end, or if another master would die as well. */
  private boolean anotherMaster() throws IOException {
    return signal == 0 && !diskFull() && processes.restartMaster(display::say);
  }

  private void restartAgents() throws IOException {
    if (signal == 0
        && processes.lacksAgent()
        && processes.masterAlive()
        && reader.progress().state() != RunState.DRAINING) {
      processes.restartAgents().forEach(display::say);
    }
  }

  private boolean diskFull() {
    return folder.root().toFile().getUsableSpace() < FULL_BYTES;
  }

  /** Nobody is left who trains, though the job does not end. Agents also exit before a result. */
  private void stopWhenDeserted() throws IOException {
    if (signal != 0 || deserted || !processes.deserted()) {
      return;
    }
    agentsGoneNs = agentsGoneNs == null ? System.nanoTime() : agentsGoneNs;
    var state = reader.progress().state();
    boolean ends = state == RunState.DRAINING || state.terminal();
    if (!ends && System.nanoTime() - agentsGoneNs >= COPY_NS / 2) {
      deserted = true;
      display.say("all agents of this run have left; stopping");
      processes.master().stopRun(0);
    }
  }

  /** Once another signal is taken for another request. */
  private void offerToKill() throws IOException {
    boolean taken = System.nanoTime() - signalledNs >= SignalBurst.TOGETHER_NS;
    if (signal != 0 && !offered && taken) {
      offered = true;
      boolean saves = reader.progress().detail().equals(JobEndDecision.SAVING);
      display.say(
          (saves ? "saving the last step" : "stopping") + "; press Ctrl-C again to kill the run");
    }
  }

  private int end(Result written) throws IOException, InterruptedException {
    processes.awaitEnd(END_NS); // the last words of the workers are in their logs then
    var result =
        checkpoint != null && processes.anyAgentHere() ? checkpoint.conclude(written) : written;
    int exitCode = signal == 0 ? result.exitCode() : ExitCodes.signal(signal);
    var summary = Summary.lines(result, exitCode, folder.root().toString(), managed);
    // The master knows what managed workers leave, and says so in the result.
    var kept = managed ? OptionalLong.empty() : processes.keepSnapshots();
    show(LeftoverSnapshots.addTo(summary, kept, result, folder));
    return exitCode;
  }

  /** Ends the output with these lines. A signal meanwhile is for the console, and skips to them. */
  private void show(List<String> lines) throws IOException, InterruptedException {
    ContainerProcess.reportEnd(String.join("\n", lines));
    if (!display.finish(lines, interrupts, signal != 0)) {
      var all = new ArrayList<>(lines);
      all.addFirst("the rest of the output is in " + folder.logs());
      display.skipTo(all);
    }
  }

  /**
   * The agents stay: they keep the workers stepping for the lease, and a resumed master takes them
   * over.
   */
  private int masterLost() throws IOException, InterruptedException {
    var lines = new ArrayList<String>();
    lines.add(
        "the master is gone without a result: pid file "
            + folder.master()
            + ", exit value "
            + processes.master().exitValue()
            + ", log "
            + folder.masterLog());
    if (diskFull()) {
      lines.add(
          "the disk is full: folder=" + folder.root() + "; free some space before you resume");
    }
    lines.add(
        "the workers keep training until their lease expires; resume with: "
            + ShellLine.muster("run", "--resume", RunsDirectory.nameOf(folder)));
    show(lines);
    return signal == 0 ? ExitCodes.REQUEUE : ExitCodes.signal(signal);
  }

  private int killed() throws IOException, InterruptedException {
    processes.kill();
    var kept = processes.awaitEnd(END_NS);
    var words = new ArrayList<>(List.of("killed; files " + folder.root()));
    kept.ifPresent(step ->
        words.add(
            "step %d is kept; resume with: %s"
                .formatted(
                    step, ShellLine.muster("run", "--resume", RunsDirectory.nameOf(folder)))));
    display.skipTo(words);
    return ExitCodes.signal(signal);
  }
}
