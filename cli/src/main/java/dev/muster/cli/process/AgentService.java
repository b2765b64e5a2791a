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
  private static final long GRACE_NS = TimeUnit.SECONDS.toNanos(3);

  /** A broken invariant, SIGABRT, SIGKILL and SIGSEGV: no run ends with these exit codes. */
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
   * Returns whether the agent's exit was a crash. An exit with the outcome of a failed run is no
   * crash. An agent that prints to this console has its outcome in a folder of its own, so only its
   * exit value counts.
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
   * fails, only the agent stays down, so that its node can leave a named run cleanly.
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

  /** Returns whether the agent has ended and will not be restarted. */
  boolean gone() {
    return gone;
  }

  /** Returns whether the agent has left cleanly, as after a signal. */
  boolean hasLeft() {
    return !alive() && exitValue() == 0;
  }

  /** Returns whether the agent was restarted so recently that it may not have reached a master. */
  boolean isFreshSuccessor() {
    return restartedNs != null && System.nanoTime() - restartedNs < FRESH_NS;
  }

  /** Returns why the agent has ended, if the run is over or the master has rejected this node. */
  Optional<NodeOutcome> outcome() {
    return outcome;
  }

  /** Signals the agent to drain this node. A second signal would end the agent at once. */
  void askToLeave() {
    if (!asked) {
      asked = true;
      terminate();
    }
  }

  /**
   * Waits for the agent to end, and kills it after the wait; its warden then kills its workers.
   *
   * @param asks whether to ask the agent to leave after a moment, which is needed if it had not
   *     reached a master when the run ended
   */
  void end(long patienceNs, boolean asks, Consumer<String> say) throws InterruptedException {
    if (asks && patienceNs > 0 && !await(GRACE_NS)) {
      askToLeave();
    }
    if (await(patienceNs)) {
      return;
    }
    if (patienceNs > 0 && LastSnapshot.isBeingWritten(folder, node)) {
      say.accept("node " + node + " is still writing its last snapshot to the checkpoints");
      do {
        if (await(GRACE_NS)) {
          return;
        }
      } while (LastSnapshot.isBeingWritten(folder, node));
    }
    var orphans = descendants();
    awaitOrKill(0);
    endOrphans(orphans);
  }

  /** The warden of a killed agent kills its workers; this kills any that remain after a moment. */
  static void endOrphans(List<ProcessHandle> orphans) throws InterruptedException {
    long sinceNs = System.nanoTime();
    while (orphans.stream().anyMatch(ProcessHandle::isAlive)
        && System.nanoTime() - sinceNs < ORPHANS_NS) {
      Thread.sleep(10);
    }
    orphans.forEach(ProcessHandle::destroyForcibly);
  }
}
