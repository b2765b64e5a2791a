package dev.muster.worker.gang.threads;

import com.typesafe.config.ConfigFactory;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.PeerId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.job.JavaClass;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.JobSpecException;
import dev.muster.protocol.job.JobSpecReader;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.tls.Admissions;
import dev.muster.protocol.tls.Authority;
import dev.muster.protocol.tls.Tls;
import dev.muster.protocol.wire.Secret;
import dev.muster.state.bulk.AeronSettings;
import dev.muster.state.bulk.BulkLimits;
import dev.muster.state.bulk.BulkTransport;
import dev.muster.worker.actor.Clock;
import dev.muster.worker.actor.CoreShell;
import dev.muster.worker.actor.Journal;
import dev.muster.worker.actor.LateTransport;
import dev.muster.worker.actor.LocalActors;
import dev.muster.worker.actor.Ports;
import dev.muster.worker.gang.HostRoster;
import dev.muster.worker.gang.line.HostConnectionMessage;
import dev.muster.worker.link.LinkHandler;
import dev.muster.worker.link.LinkIdentity;
import dev.muster.worker.link.LinkLimits;
import dev.muster.worker.link.LinkServer;
import java.io.File;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.ActorSystem;

/**
 * Lets node agents on other machines join as the hosts of {@link Islands}. Each device is a worker
 * process of an agent, with the class path of this JVM, which must exist on every host.
 *
 * {@snippet :
 * var address = new InetSocketAddress("10.0.0.1", 7400);
 * var controller = Controller.listen(Path.of("runs/gangs"), address);
 * System.out.println(controller.joinCommand()); // run this on each host
 * try (var islands = new Islands(Map.of("a", new Islands.Size(4, 8)), controller)) {
 *   // four hosts with eight devices each have joined
 * }
 * }
 */
public final class Controller implements AutoCloseable {
  private static final long CLOSE_SECONDS = 10;

  private final ActorSystem<Void> system =
      LocalActors.startWithoutStreams(
          "controller", ConfigFactory.parseResources("muster-agent.conf"));
  private final CompletableFuture<Void> agentsTold = new CompletableFuture<>();
  private ActorRef<HostRoster.Event> roster;
  private BulkTransport transport;
  private AgentHostPool pool;
  private volatile LinkServer server;
  private String joinCommand;
  private boolean isUsed;
  private boolean isClosed;

  private Controller() {}

  /**
   * Listens for agents, which wait until islands have a place for them.
   *
   * @param folder a new folder, which gets the secret and the certificates
   * @param address an address that the hosts can reach; port 0 takes a free port
   * @throws IOException the folder exists, or the address cannot be used
   */
  public static Controller listen(Path folder, InetSocketAddress address) throws IOException {
    if (address.isUnresolved() || address.getAddress().isAnyLocalAddress()) {
      throw new IOException("expected an address at which the hosts reach this one: " + address);
    }
    var run = RunFolder.create(folder.toAbsolutePath());
    var controller = new Controller();
    try {
      controller.open(run, address);
      return controller;
    } catch (IOException | RuntimeException e) {
      controller.close();
      throw e;
    }
  }

  private void open(RunFolder run, InetSocketAddress address) throws IOException {
    var secret = Secret.random();
    secret.write(run.secret());
    var admissions = Admissions.open(run, null);
    var member = admissions.identity(Authority.Role.AGENT);
    var aeron = AeronSettings.in(Path.of("/dev/shm")).orIn(run.root());
    transport =
        BulkTransport.tcpAndAeron(
            secret.derive("peers"), BulkLimits.DEFAULT, aeron, Tls.member(() -> member));
    var links = new LateTransport();
    var welcome =
        new ToAgent.Welcome(run.run(), 1, HostRoster.LEASE_NS, HostRoster.HEARTBEAT_NS, job());
    var ports =
        new Ports(Clock.SYSTEM, links, Journal.NONE, this::perform, _ -> {}, 0, this::broken);
    var behavior = CoreShell.of(new HostRoster(welcome), ports);
    roster = system.systemActorOf(behavior, "roster", CoreShell.ownThread(system));
    pool =
        new AgentHostPool(transport, address.getAddress(), this::send, roster::tell, this::close);
    var identity = new LinkIdentity(run.run(), secret, admissions.masterTls(), admissions);
    try {
      server =
          LinkServer.bind(system, address, identity, LinkLimits.ENCRYPTED, new Links())
              .toCompletableFuture()
              .join();
    } catch (CompletionException e) {
      throw new IOException("cannot listen at " + address + ": " + e.getCause().getMessage(), e);
    }
    links.open(server);
    var host = address.getHostString();
    joinCommand =
        "muster agent --join %s:%d --token %s"
            .formatted(
                host.contains(":") ? "[" + host + "]" : host,
                server.address().getPort(),
                admissions.tokens().getLast().text());
  }

  private static JobSpec job() throws IOException {
    var classPath =
        Stream.of(System.getProperty("java.class.path").split(File.pathSeparator))
            .map(entry -> Path.of(entry).toAbsolutePath().toString())
            .collect(Collectors.joining(File.pathSeparator));
    var command = new JavaClass(classPath, List.of(DeviceMain.class.getName())).command();
    try {
      var settings = Map.of("muster.worker.command", JobSpecReader.list(command));
      return JobSpecReader.read(List.of(), settings).job();
    } catch (JobSpecException e) {
      throw new IOException("cannot describe the devices: " + e.getMessage(), e);
    }
  }

  /** Returns the command that makes a machine a host. Its token is a secret. */
  public String joinCommand() {
    return joinCommand;
  }

  synchronized HostPool pool() {
    if (isUsed || isClosed) {
      throw new IllegalStateException("a controller serves one set of islands, until they close");
    }
    isUsed = true;
    return pool;
  }

  private void send(NodeId node, Object message) {
    server.send(PeerId.agent(node), new ToAgent.Gang(HostConnectionMessage.CODEC.encode(message)));
  }

  private void perform(Effects.Action action) {
    switch (action) {
      case HostRoster.Disconnect(var node, var reason) -> server.disconnect(node, reason);
      case HostRoster.Closed _ -> agentsTold.complete(null);
      default -> pool.perform(action);
    }
  }

  private void broken(Throwable error) {
    agentsTold.complete(null);
    pool.loseAll("the controller has failed: " + error);
  }

  /** The messages of gangs bypass the roster, because they are frequent. */
  private final class Links implements LinkHandler {
    @Override
    public void received(NodeId node, ToMaster message) {
      if (message instanceof ToMaster.Gang gang) {
        pool.heard(node, gang.frame());
      } else {
        roster.tell(new HostRoster.Heard(node, message));
      }
    }

    @Override
    public void disconnected(NodeId node, String reason) {
      roster.tell(new HostRoster.Lost(node, reason));
    }
  }

  /** Ends the agents and their devices. Closing the islands does that too. */
  @Override
  public synchronized void close() {
    if (isClosed) {
      return;
    }
    isClosed = true;
    if (server != null) {
      roster.tell(new HostRoster.Closing());
      agentsTold.completeOnTimeout(null, CLOSE_SECONDS, TimeUnit.SECONDS).join();
      server.close("the islands are closed").toCompletableFuture().join();
    }
    if (pool != null) {
      pool.release();
    }
    if (transport != null) {
      transport.close();
    }
    system.terminate();
    system.getWhenTerminated().toCompletableFuture().join();
  }
}
