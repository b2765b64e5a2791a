package dev.muster.cli.process;

import dev.muster.protocol.NodeId;
import dev.muster.protocol.run.NodeOutcome;
import dev.muster.protocol.run.RunFolder;
import dev.muster.worker.host.LastSnapshot;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/** The agent of one node, which hands this command's standard input on to its ranks. */
final class AgentService extends Service {
  private static final long ORPHANS_NS = TimeUnit.SECONDS.toNanos(5);
  private static final long FRESH_NS = TimeUnit.SECONDS.toNanos(10);
  private static final long UNASKED_NS = TimeUnit.SECONDS.toNanos(3);

  /** A broken invariant, SIGABRT, SIGKILL and SIGSEGV: no run ends with one of these. */
  private static final Set<Integer> CRASHES = Set.of(70, 134, 137, 139);

  private final RunFolder folder;
  private final NodeId node;
  private Long restartedNs; // null: this is the first process
  private boolean asked;
  private boolean gone;
  private Optional<NodeOutcome> outcome = Optional.empty();

  /** Starts the agent. */
  AgentService(
      RunFolder folder, NodeId node, Command command, Path log, RestartLimit limit, Runnable onExit)
      throws IOException {
    super(command, log, limit, onExit);
    this.folder = folder;
    this.node = node;
    start();
  }

  private void start() throws IOException {
    RunFolder.complete(folder.root()); // Its log needs a folder, which may have been deleted.
    launch(StandardInput.forRanks());
  }

  /**
   * Returns whether an agent that has exited has died. An agent that exits with the outcome of a
   * failed run has not died. An agent that is shown has its outcome in a folder of its own, so only
   * its exit value can tell.
   */
  private boolean needsRestart() {
    return isShown()
        ? CRASHES.contains(exitValue())
        : exitValue() != 0 && !Files.exists(folder.outcome(node));
  }

  /** Replaces an agent that has died, unless it has died too often. */
  private void restart(Consumer<String> say) throws IOException {
    var died = died();
    if (takeRestart()) {
      restartedNs = System.nanoTime();
      start();
      say.accept(died + "restarting it");
    } else {
      gone = true;
      say.accept(
          died
              + "not restarting it; see "
              + (isShown() ? "its output above" : folder.agentLog(node)));
    }
  }

  /**
   * Restarts an agent that has died, and notices one that has ended for good. If the run folder
   * fails, only the agent is given up, so that its node can leave a named run in order.
   */
  void supervise(boolean wanted, Consumer<String> say) {
    if (gone || alive()) {
      return;
    }
    try {
      if (wanted && needsRestart()) {
        restart(say);
      } else {
        gone = true;
        outcome = NodeOutcome.read(folder, node);
      }
    } catch (IOException e) {
      gone = true;
      say.accept(died() + "cannot restart it: cause=" + e);
    }
  }

  private String died() {
    return "agent %s %s: ".formatted(node, death());
  }

  /** Returns whether it has ended and will not be restarted. */
  boolean gone() {
    return gone;
  }

  /** Returns whether it has left in order, as after a signal to it. */
  boolean hasLeft() {
    return !alive() && exitValue() == 0;
  }

  /** Returns whether it was restarted so recently that it may not have reached a master. */
  boolean isFreshSuccessor() {
    return restartedNs != null && System.nanoTime() - restartedNs < FRESH_NS;
  }

  /** Returns why it has ended, if the run is over or the master has rejected this node. */
  Optional<NodeOutcome> outcome() {
    return outcome;
  }

  /** Has it ask the master to let this node go. A second signal would end it at once. */
  void askToLeave() {
    if (!asked) {
      asked = true;
      terminate();
    }
  }

  /**
   * Waits for it to end, and then kills it; its warden kills its workers.
   *
   * @param asks whether it is asked to leave after a moment, as an agent must be that had not
   *     reached a master when the run ended
   */
  void end(long patienceNs, boolean asks, Consumer<String> say) throws InterruptedException {
    if (asks && patienceNs > 0 && !await(UNASKED_NS)) {
      askToLeave();
    }
    if (await(patienceNs)) {
      return;
    }
    if (patienceNs > 0 && LastSnapshot.isBeingWritten(folder, node)) {
      say.accept("node " + node + " is still writing its last snapshot to the checkpoints");
      do {
        if (await(UNASKED_NS)) {
          return;
        }
      } while (LastSnapshot.isBeingWritten(folder, node));
    }
    var orphans = descendants();
    awaitOrKill(0);
    endOrphans(orphans);
  }

  /** The warden of a killed agent kills its workers; what is left after a moment is killed here. */
  static void endOrphans(List<ProcessHandle> orphans) throws InterruptedException {
    long sinceNs = System.nanoTime();
    while (orphans.stream().anyMatch(ProcessHandle::isAlive)
        && System.nanoTime() - sinceNs < ORPHANS_NS) {
      Thread.sleep(10);
    }
    orphans.forEach(ProcessHandle::destroyForcibly);
  }
}
