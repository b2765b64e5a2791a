package dev.muster.worker.host;

import dev.muster.protocol.Exit;
import dev.muster.protocol.ExitEvidence;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.local.ToWorker;
import dev.muster.worker.agent.AgentAction;
import dev.muster.worker.agent.AgentEvent;
import dev.muster.worker.local.LocalConnection;
import dev.muster.worker.process.DeathWatch;
import dev.muster.worker.process.LaunchSpec;
import dev.muster.worker.process.ProcessOutput;
import dev.muster.worker.process.WorkerLauncher;
import java.nio.file.Path;
import java.time.Duration;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.PostStop;
import org.apache.pekko.actor.typed.PreRestart;
import org.apache.pekko.actor.typed.SupervisorStrategy;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Owns the start, the socket, the output and the exit of one worker process, and reports them to
 * the agent's core, which makes all decisions.
 *
 * <p>After an exception, Pekko restarts the actor. The new actor cannot know what the worker was
 * told, so it only kills the process and reports its exit. The rank is then replaced like any other
 * dead rank.
 */
final class WorkerActor {
  private static final Logger LOG = LoggerFactory.getLogger(WorkerActor.class);
  private static final String FAILED = "its actor in the agent has failed; see the agent's log";
  private static final Duration LAST_MESSAGES_WAIT = Duration.ofMillis(500);
  private static final Exit KILLED = Exit.signal(9);

  sealed interface Command {}

  record Start() implements Command {}

  record Signal(AgentAction.Signal signal) implements Command {}

  record Tell(ToWorker message) implements Command {}

  record HangUp(String reason) implements Command {}

  /** Stops the actor: the agent ends, or the worker's last messages are overdue. */
  record Close() implements Command {}

  /** A connection is offered, or can be read or written. */
  record SocketReady() implements Command {}

  private record Started(long pid) implements Command {}

  private record StartFailed(String reason) implements Command {}

  /** A signal is ending the process; the kernel's notice comes only after its memory is gone. */
  private record Dying(Exit exit, long noticedNs) implements Command {}

  private record Exited(Exit exit, long noticedNs) implements Command {}

  /** The services that the workers of a node share. Called from the threads of all their actors. */
  interface Node {
    void post(AgentEvent event);

    void start(WorkerId id, LaunchSpec spec, WorkerLauncher.Listener listener);

    void started(WorkerId id, long pid);

    void heard(WorkerId id, FromWorker message);

    void print(WorkerId id, String line);

    /** Returns the file of the worker's control page. */
    Path page(WorkerId id);

    ExitEvidence evidence(long oomKillsAtLaunch);

    /** Frees the worker's resources, and returns the last step that it has applied. */
    long release(WorkerId id);

    /** The process and its descendants are gone. */
    void exited(WorkerId id);
  }

  private final ActorContext<Command> context;
  private final ActorRef<Command> self;
  private final WorkerProcess process;
  private final WorkerId id;
  private final WorkerLauncher launcher;
  private final Node node;
  private final boolean hasFailed;
  private LocalConnection connection; // null: there is none
  private AgentAction.Signal pending; // until the process runs
  private boolean hasFinished;
  private boolean speaks; // connected and not dismissed, so the worker reports its own errors

  private WorkerActor(
      ActorContext<Command> context, WorkerProcess process, WorkerLauncher launcher, Node node) {
    this.context = context;
    this.self = context.getSelf();
    this.process = process;
    this.id = process.id;
    this.launcher = launcher;
    this.node = node;
    this.hasFailed = process.actorStarts++ > 0;
  }

  static Behavior<Command> of(WorkerProcess process, WorkerLauncher launcher, Node node) {
    Behavior<Command> worker =
        Behaviors.setup(context -> new WorkerActor(context, process, launcher, node).begin());
    return Behaviors.supervise(worker)
        .onFailure(Throwable.class, SupervisorStrategy.restart().withStopChildren(false));
  }

  private Behavior<Command> begin() {
    if (hasFailed) {
      LOG.error("a worker is killed, because its actor has failed: worker={}", id);
      self.tell(new HangUp(FAILED)); // an exception in here would stop the actor for good
    }
    return Behaviors.receive(Command.class)
        .onAnyMessage(command -> (hasFailed ? afterFailure(command) : on(command)))
        .onSignal(PreRestart.class, _ -> failing())
        .onSignal(PostStop.class, _ -> stopped())
        .build();
  }

  private Behavior<Command> on(Command command) {
    switch (command) {
      case Start _ -> start();
      case Started started -> started(started.pid);
      case Signal signal -> signal(signal.signal);
      case Tell tell -> tell(tell.message);
      case SocketReady _ -> serve();
      case HangUp hangUp -> hangUp(hangUp.reason);
      case Dying dying -> end(dying.exit, dying.noticedNs);
      case StartFailed failed -> {
        process.isLaunched = false;
        return neverRan(failed.reason);
      }
      case Exited exited -> {
        record(exited);
        node.exited(id);
        serve();
        if (connection != null) { // another process holds the socket, and may send more
          context.scheduleOnce(LAST_MESSAGES_WAIT, self, new Close());
        }
      }
      case Close _ -> {
        return finish();
      }
    }
    return process.exit != null && connection == null ? finish() : Behaviors.same();
  }

  private Behavior<Command> finish() {
    if (process.exit != null) {
      end(process.exit, process.exitNoticedNs);
    }
    return Behaviors.stopped();
  }

  private void start() {
    node.start(
        id,
        process.spec,
        new WorkerLauncher.Listener() {
          @Override
          public void started(long pid) {
            self.tell(new Started(pid));
          }

          @Override
          public void startFailed(String reason) {
            self.tell(new StartFailed(reason));
          }

          @Override
          public void ended(Exit exit, long noticedNs) {
            self.tell(new Exited(exit, noticedNs));
          }
        });
    process.isLaunched = true;
    process.handedOver.complete(null);
  }

  private void started(long pid) {
    process.pid = pid;
    node.started(id, pid);
    node.post(new AgentEvent.WorkerStarted(id, pid));
    if (!process.spec.name().isEmpty()) {
      OutputActor.spawn(
          context, new ProcessOutput(process.spec.logs(), line -> node.print(id, line)));
    }
    if (pending != null) {
      signal(pending);
    }
  }

  private void signal(AgentAction.Signal signal) {
    if (process.pid == 0) {
      pending = signal;
      launcher.hurry();
    } else if (signal.kind() == AgentAction.Signal.Kind.TERM) {
      launcher.ask(process.pid, signal.by());
    } else {
      launcher.kill(process.pid);
    }
  }

  private void tell(ToWorker message) {
    if (message instanceof ToWorker.Form form) {
      process.buffers.expect(form);
    }
    if (message instanceof ToWorker.Stop && !hasFinished) { // a spare, or its run was stopped
      launcher.leavesNothing(process.pid);
    }
    speaks &= !(message instanceof ToWorker.Stop);
    if (connection == null || !connection.send(message)) {
      LOG.info(
          "message not delivered, the worker is not connected: worker={} message={}", id, message);
      serve();
    }
  }

  /** The old connection comes first, because its end makes room for a new one. */
  private void serve() {
    read();
    for (var next = process.nextOffered(); next != null; next = process.nextOffered()) {
      if (connection != null || process.isEndTold) {
        next.refuse("already connected, or ended: worker=" + id);
      } else {
        welcome(next);
      }
    }
  }

  private void welcome(LocalConnection next) {
    connection = next;
    speaks = true;
    process.connected(true);
    connection.whenReady(() -> self.tell(new SocketReady()));
    connection.send(process.welcome);
    process.isConnectionTold = true;
    node.post(new AgentEvent.Connected(id));
    read();
  }

  private void read() {
    if (connection != null) {
      connection.serve(this::heard);
      connection.closedBecause().ifPresent(this::disconnected);
    }
  }

  private void heard(FromWorker message) {
    if (message instanceof FromWorker.Ready) { // a liveness futex is in the control page by now
      DeathWatch.start(node.page(id), process.pid, (exit, ns) -> self.tell(new Dying(exit, ns)));
    }
    hasFinished |= message instanceof FromWorker.Finished;
    node.heard(id, message);
  }

  private void hangUp(String reason) {
    serve();
    if (connection != null) {
      connection.close(reason);
      disconnected(reason);
    }
  }

  private void disconnected(String reason) {
    connection = null;
    process.connected(false);
    if (process.isConnectionTold) {
      process.isConnectionTold = false;
      node.post(new AgentEvent.Disconnected(id, reason));
    }
  }

  private void record(Exited exited) {
    process.exit = exited.exit;
    process.exitNoticedNs = exited.noticedNs;
  }

  /** All that the process has sent is in the socket by now, and is reported before its end. */
  private void end(Exit exit, long noticedNs) {
    if (process.isEndTold) {
      return;
    }
    hangUp("end of file");
    var evidence = exit.success() ? ExitEvidence.NONE : node.evidence(process.oomKillsAtLaunch);
    var logs = process.spec.logs();
    boolean isLaunchedScript = ElasticCommand.isLaunched(process.spec.command());
    boolean isMute = process.plain || isLaunchedScript && !exit.equals(Exit.FENCED);
    var words = speaks && !isMute ? LastWords.ofGpu(logs, exit) : LastWords.of(logs, exit);
    long applied = release();
    if (!words.isEmpty()) {
      node.post(new AgentEvent.Said(id, new FromWorker.Failed(0, -1, words)));
    }
    node.post(new AgentEvent.WorkerEnded(id, exit, noticedNs, applied, evidence));
    process.isEndTold = true;
  }

  private long release() {
    process.buffers.remove();
    return node.release(id);
  }

  private Behavior<Command> neverRan(String reason) {
    release();
    node.post(new AgentEvent.StartFailed(id, reason));
    return Behaviors.stopped();
  }

  /** Does as little as possible, and stops instead of failing again. */
  private Behavior<Command> afterFailure(Command command) {
    try {
      switch (command) {
        case Started started -> process.pid = started.pid;
        case Exited exited -> record(exited);
        case StartFailed _ -> process.isLaunched = false;
        case Close _ -> {
          return Behaviors.stopped();
        }
        default -> {}
      }
      return process.isLaunched ? killAndReport() : neverRan(FAILED);
    } catch (RuntimeException e) {
      LOG.error("cannot clean up after a worker: worker={}", id, e);
      if (!process.isEndTold) {
        node.post(new AgentEvent.WorkerEnded(id, KILLED, System.nanoTime(), 0, ExitEvidence.NONE));
      }
      return Behaviors.stopped();
    }
  }

  private Behavior<Command> killAndReport() {
    disconnected(FAILED);
    if (process.exit == null) {
      signal(new AgentAction.Signal(id, AgentAction.Signal.Kind.KILL));
      return Behaviors.same();
    }
    node.exited(id);
    if (!process.isEndTold) {
      long noticedNs = process.exitNoticedNs;
      node.post(
          new AgentEvent.WorkerEnded(id, process.exit, noticedNs, release(), ExitEvidence.NONE));
    }
    return Behaviors.stopped();
  }

  /** A worker that loses its connection exits by itself, which the kill must not race with. */
  private Behavior<Command> failing() {
    kill();
    if (connection != null) {
      connection.close(FAILED);
    }
    return Behaviors.same();
  }

  private void kill() {
    if (process.pid != 0 && process.exit == null) {
      launcher.kill(process.pid);
    }
  }

  private Behavior<Command> stopped() {
    try {
      kill();
    } finally {
      process.handedOver.complete(null);
      process.stopped.complete(null);
    }
    return Behaviors.same();
  }
}
