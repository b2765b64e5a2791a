package dev.muster.worker.host;

import dev.muster.protocol.core.Observation;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.worker.actor.Clock;
import dev.muster.worker.actor.CoreShell;
import dev.muster.worker.actor.Journal;
import dev.muster.worker.actor.LateTransport;
import dev.muster.worker.actor.Ports;
import dev.muster.worker.actor.Transport;
import dev.muster.worker.agent.Agent;
import dev.muster.worker.agent.AgentEvent;
import dev.muster.worker.agent.AgentSettings;
import dev.muster.worker.link.AgentLinkHandler;
import java.net.InetAddress;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Function;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One running agent: its core in an actor whose children are the workers' actors, its {@link
 * AgentRuntime} and its link. Any thread.
 */
public final class AgentHost {
  private static final Logger LOG = LoggerFactory.getLogger(AgentHost.class);

  private final AgentRuntime runtime;
  private final ActorRef<AgentEvent> core;
  private final CompletableFuture<JobSpec> job = new CompletableFuture<>();

  private AgentHost(AgentRuntime runtime, ActorRef<AgentEvent> core) {
    this.runtime = runtime;
    this.core = core;
  }

  /**
   * Starts the core, then connects it.
   *
   * @param link connects the handler to the master and returns the way there
   * @param fatal told when the core broke an invariant; end the process, its warden ends the
   *     workers
   */
  public static AgentHost start(
      ActorSystem<?> system,
      AgentSettings settings,
      AgentRuntime runtime,
      Function<AgentLinkHandler, Transport> link,
      Consumer<Throwable> fatal) {
    var transport = new LateTransport();
    var ports =
        new Ports(
            Clock.SYSTEM,
            transport,
            Journal.NONE,
            runtime::perform,
            AgentHost::log,
            settings.incarnation(),
            fatal);
    var started = new CompletableFuture<Void>();
    Behavior<AgentEvent> agent =
        Behaviors.setup(context -> {
          try {
            runtime.start(context.getSelf()::tell, ActorSpawner.childrenOf(context));
            started.complete(null);
          } catch (RuntimeException | Error e) {
            started.completeExceptionally(e);
            throw e;
          }
          return CoreShell.of(new Agent(settings), ports);
        });
    var core = system.systemActorOf(agent, "agent-" + settings.node(), CoreShell.ownThread(system));
    started.join(); // the core's first event is Started, not one of the link
    var host = new AgentHost(runtime, core);
    transport.open(link.apply(new ToCore(core, runtime, host.job)));
    return host;
  }

  /** Exit code of the agent, once its workers have ended. */
  public CompletableFuture<Integer> done() {
    return runtime.done();
  }

  /** Asks the master to let this node go; ends also without an answer. */
  public void stop(String reason) {
    core.tell(new AgentEvent.StopRequested(reason, ToMaster.Leaving.AS_A_STOP));
  }

  /** The job as the first master names it. */
  CompletableFuture<JobSpec> job() {
    return job;
  }

  void post(AgentEvent event) {
    core.tell(event);
  }

  private static void log(Observation observation) {
    LOG.info("{}: {}", observation.topic(), observation.text());
  }

  private record ToCore(
      ActorRef<AgentEvent> core, AgentRuntime runtime, CompletableFuture<JobSpec> job)
      implements AgentLinkHandler {
    @Override
    public void round(long round) {
      core.tell(new AgentEvent.RoundKnown(round));
    }

    @Override
    public void up(InetAddress master) {
      core.tell(new AgentEvent.LinkUp(master.getHostAddress()));
    }

    @Override
    public void received(ToAgent message) {
      runtime.ordered(message);
      if (message instanceof ToAgent.Gang) {
        return; // thousands a second, which would only wake the core
      }
      core.tell(new AgentEvent.Ordered(message));
      if (message instanceof ToAgent.Welcome welcome) {
        job.complete(welcome.job());
      }
    }

    @Override
    public void refused(String reason) {
      core.tell(new AgentEvent.LinkRefused(reason));
    }

    @Override
    public void down(String reason) {
      core.tell(new AgentEvent.LinkDown(reason));
    }
  }
}
