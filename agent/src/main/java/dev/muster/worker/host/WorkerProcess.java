package dev.muster.worker.host;

import dev.muster.os.ProcessUsage;
import dev.muster.protocol.Exit;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.local.ToWorker;
import dev.muster.worker.agent.AgentAction;
import dev.muster.worker.local.LocalConnection;
import dev.muster.worker.process.LaunchSpec;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * The facts of one worker process that the rest of the agent reads, or that must outlive a restart
 * of its {@link WorkerActor}.
 */
final class WorkerProcess {
  final WorkerId id;
  final LaunchSpec spec;
  final ToWorker.Welcome welcome;
  final long oomKillsAtLaunch;
  final boolean plain; // an unmanaged command, which reports steps at most
  final StallProbe stalls;
  final UnreportedWork work;
  final DeepSpeedBuffers buffers;
  final CompletableFuture<Void> handedOver = new CompletableFuture<>(); // to the launcher, or never
  final CompletableFuture<Void> stopped = new CompletableFuture<>(); // its actor has stopped
  volatile ActorRef<WorkerActor.Command> actor;
  volatile long pid; // 0 until it runs

  // Only its actor uses these.
  int actorStarts;
  boolean isLaunched;
  boolean isConnectionTold;
  boolean isEndTold;
  Exit exit; // null until the launcher reports it
  long exitNoticedNs;

  private final String token;
  private final Queue<LocalConnection> offered = new ConcurrentLinkedQueue<>();
  private boolean isConnected; // guarded by this

  /** An action on the files that a worker opens when it connects. */
  interface FileAction {
    void run() throws IOException;
  }

  WorkerProcess(
      AgentAction.LaunchProcess launch,
      LaunchSpec spec,
      ToWorker.Welcome welcome,
      String token,
      long oomKillsAtLaunch) {
    final var job = launch.job();
    this.id = launch.worker();
    this.spec = spec;
    this.welcome = welcome;
    this.token = token;
    this.oomKillsAtLaunch = oomKillsAtLaunch;
    this.plain = !job.worker().managed();
    this.stalls = new StallProbe(job.hang().floorNs());
    this.work =
        new UnreportedWork(
            job.startTimeoutNs(),
            System.nanoTime(),
            ProcessUsage::of,
            ProcessUsage::withDescendants);
    this.buffers = new DeepSpeedBuffers(spec.environment());
  }

  boolean hasToken(String shown) {
    return MessageDigest.isEqual(
        token.getBytes(StandardCharsets.UTF_8),
        String.valueOf(shown).getBytes(StandardCharsets.UTF_8));
  }

  /** A connection is not sent as a message, because an actor that stops could not close it. */
  void offer(LocalConnection connection) {
    offered.add(connection);
    actor.tell(new WorkerActor.SocketReady());
    var _ = stopped.thenRun(() -> connection.close("the worker has ended"));
  }

  /** Returns the next connection that has shown this worker's token, or null. */
  LocalConnection nextOffered() {
    return offered.poll();
  }

  synchronized void connected(boolean now) {
    isConnected = now;
  }

  synchronized void unlessConnected(FileAction action) throws IOException {
    if (!isConnected) {
      action.run();
    }
  }
}
