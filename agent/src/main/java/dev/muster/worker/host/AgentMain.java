package dev.muster.worker.host;

import com.typesafe.config.ConfigFactory;
import dev.muster.collectives.shared.SharedMemoryGroups;
import dev.muster.os.Signals;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.PeerId;
import dev.muster.protocol.RunId;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.JobSpecException;
import dev.muster.protocol.job.NodeLine;
import dev.muster.protocol.job.Settings;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.MasterFile;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.StoredJob;
import dev.muster.protocol.tls.Tls;
import dev.muster.protocol.wire.Secret;
import dev.muster.state.bulk.AeronSettings;
import dev.muster.state.bulk.BulkLimits;
import dev.muster.state.bulk.BulkTransport;
import dev.muster.worker.actor.LocalActors;
import dev.muster.worker.agent.AgentEvent;
import dev.muster.worker.agent.AgentSettings;
import dev.muster.worker.link.Backoff;
import dev.muster.worker.link.LinkClient;
import dev.muster.worker.link.LinkIdentity;
import dev.muster.worker.link.LinkLimits;
import dev.muster.worker.link.MasterAddress;
import dev.muster.worker.link.MasterAddressFile;
import dev.muster.worker.link.OwnAddress;
import dev.muster.worker.link.SeatedMasters;
import dev.muster.worker.link.SeveralMasters;
import dev.muster.worker.notice.NoticeWatch;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The process of a node agent. */
public final class AgentMain {
  private static final Logger LOG = LoggerFactory.getLogger(AgentMain.class);
  private static final int FAILED = 1;
  private static final int BROKEN_INVARIANT = 70;
  private static final long RECONNECT_NS = Duration.ofSeconds(60).toNanos();

  /**
   * Which run, which node, how to find the master.
   *
   * @param run the run's name at the master
   * @param folder the run's folder on this host, of any name; its {@code master.json}, if any, is
   *     read before every attempt to connect
   * @param join where the master is when there is no {@code master.json}; null or port 0 for none
   * @param slots worker processes at once, spares included
   * @param credentials the credentials of a host that joined by a token; null: those beside the
   *     secret, if any
   * @param domains this host's failure domains, outermost first
   * @param host empty, or this agent shares memory only with agents that name the same host
   * @param reachedAt where other hosts reach this host's workers and snapshots; with any port
   * @param shipped this installation's defaults for the workers
   * @param masters HOST:PORT of each master if the run has several, otherwise empty. Null in a
   *     named run, whose folder says where they are
   * @param showsOutput whether the workers' output is shown here, too; it is in their logs anyway
   * @param line the settings from this node's own command line
   * @param isStartedByRun whether {@code muster run} has started it, with the run's own folder
   */
  public record Options(
      RunId run,
      RunFolder folder,
      InetSocketAddress join,
      Path secret,
      Credentials credentials,
      NodeId node,
      int slots,
      List<String> domains,
      String host,
      InetSocketAddress reachedAt,
      InstalledDefaults shipped,
      List<String> masters,
      boolean showsOutput,
      NodeLine line,
      boolean isStartedByRun) {}

  private AgentMain() {}

  /** Arguments: run folder, node name, slots. */
  public static void main(String[] args) {
    if (args.length != 3) {
      System.err.println("usage: AgentMain RUN_FOLDER NODE SLOTS");
      System.exit(2);
    }
    var folder = new RunFolder(Path.of(args[0]));
    System.exit(
        run(
            new Options(
                folder.run(),
                folder,
                null,
                folder.secret(),
                null,
                new NodeId(args[1]),
                Integer.parseInt(args[2]),
                List.of(),
                "",
                BulkTransport.LOOPBACK,
                InstalledDefaults.NOTHING,
                List.of(),
                true,
                NodeLine.NONE,
                false)));
  }

  /**
   * Runs the agent until the master dismisses it, its lease is over for good, or a signal arrives;
   * returns the exit code.
   */
  public static int run(Options options) {
    try {
      return supervise(options);
    } catch (IOException e) {
      System.err.println("cannot start the agent: " + e.getMessage());
      return FAILED;
    }
  }

  private static int supervise(Options options) throws IOException {
    var secret = Secret.read(options.secret());
    var credentials = credentials(options);
    var towardsMaster = credentials == null ? null : Tls.towardsMaster(credentials);
    var identity = new LinkIdentity(options.run(), secret, towardsMaster, null);
    var shown = credentials == null ? null : options.folder().identity(options.node());
    var settings =
        new HostSettings(
            options.node(),
            options.folder(),
            options.folder().shared(options.host()),
            options.showsOutput() ? System.out::println : HostSettings.NO_CONSOLE,
            new SharedMemoryGroups(),
            RankNetwork.of(options.reachedAt().getAddress(), secret.derive("ranks"), shown),
            options.shipped());
    var runtime = new AgentRuntime(settings);
    runtime.belongsTo(HexFormat.of().formatHex(secret.derive("run")));
    runtime.checkpoints().signWith(secret);
    var stored = storedJob(options.folder());
    stored.ifPresent(job -> runtime.expect(options.run(), job, options.line()));
    if (options.masters() == null) {
      runtime.readFormerWorkers();
    }
    if (credentials != null) {
      credentials.keep(shown);
    }
    final var peers = peers(secret, credentials);
    final String bulk = runtime.servePeers(peers, options.reachedAt());
    final String door = runtime.openDoor(options.reachedAt().getAddress());
    final var system =
        LocalActors.startWithoutStreams("agent", ConfigFactory.parseResources("muster-agent.conf"));
    final long incarnation = new SecureRandom().nextLong();
    final boolean several = options.masters() == null || !options.masters().isEmpty();
    final var address = masterAddress(options);
    var link = new AtomicReference<LinkClient>();
    var probe = new StorageProbe(options.node(), runtime.checkpoints(), link::get);
    runtime.onOrder(order ->
        runtime
            .checkpoints()
            .useTransport(order, choice -> link.get().send(PeerId.MASTER, choice)));
    if (credentials != null || !options.isStartedByRun()) { // otherwise all nodes have one folder
      runtime.onOrder(probe::ask);
    }
    runtime.onOrder(probe::answer);
    runtime.shareProfiles(options.line(), report -> link.get().send(PeerId.MASTER, report));
    if (options.masters() != null) { // a named run has no controller
      runtime.hostGangs(peers, options.reachedAt(), said -> link.get().send(PeerId.MASTER, said));
    }
    if (options.masters() == null) { // only a named run has masters that begin without a journal
      runtime.onOrder(order -> runtime.checkpoints().noteStart(options.node(), order));
    }
    var agent =
        AgentHost.start(
            system,
            new AgentSettings(
                options.node(),
                incarnation,
                OwnAddress.name(),
                options.slots(),
                RECONNECT_NS,
                bulk,
                options.domains(),
                Machine.of(settings.shared()),
                door,
                line(options, stored)),
            runtime,
            handler -> {
              link.set(
                  LinkClient.start(
                      system,
                      identity,
                      several ? LinkLimits.OF_SEVERAL : LinkLimits.of(identity),
                      address,
                      Backoff.quick(incarnation, 0),
                      new WorkerOutputServer(
                          options.node(),
                          options.folder().logs(),
                          runtime::pid,
                          link::get,
                          handler)));
              return link.get();
            },
            AgentMain::halt);
    var health =
        new HostHealthReporter(
            options.node(),
            runtime::pids,
            figures -> link.get().send(PeerId.MASTER, figures),
            agent::post,
            runtime::note);
    runtime.readGpuMemoryWith(health::readMemorySoon);
    runtime.checkGpusWith(health::checkGpusSoon);
    health.start();
    agent.job().thenAccept(job -> watchNotices(options, job, agent, link));
    Signals.onStop(signal -> agent.stop("signal " + signal));
    final int code = agent.done().join();
    runtime.outcome().ifPresent(outcome -> System.out.println(outcome.sentence()));
    probe.close();
    link.get().close("the agent has ended");
    system.terminate();
    system.getWhenTerminated().toCompletableFuture().join();
    return code;
  }

  /** The job's variables override those of this process. */
  private static void watchNotices(
      Options options, JobSpec job, AgentHost agent, AtomicReference<LinkClient> link) {
    var variables = new HashMap<>(System.getenv());
    variables.putAll(options.line().applyTo(job).worker().environment());
    NoticeWatch.start(
        variables,
        options.node(),
        options.masters() == null,
        notice ->
            agent.post(new AgentEvent.StopRequested(notice.reason(), notice.within().toNanos())),
        risks -> link.get().send(PeerId.MASTER, new ToMaster.NodesAtRisk(options.node(), risks)),
        problem -> {
          LOG.info("notices.failed: {}", problem);
          link.get().send(PeerId.MASTER, new ToMaster.NoticesFailed(options.node(), problem));
        });
  }

  /** On the master's host the job is in the run folder before the master can name it. */
  private static Optional<Settings> storedJob(RunFolder folder) {
    if (!Files.exists(folder.job())) {
      return Optional.empty();
    }
    try {
      return Optional.of(StoredJob.inForce(folder, Map.of()));
    } catch (JobSpecException unreadable) {
      LOG.info("nothing is prepared for the workers: cause={}", unreadable.getMessage());
      return Optional.empty();
    }
  }

  /**
   * In a run with several nodes, the stored job reflects the command line of the node that stored
   * it.
   */
  private static NodeLine line(Options options, Optional<Settings> stored) {
    return stored
        .filter(job -> options.line().equals(NodeLine.NONE))
        .filter(job -> job.job().workers() > job.ranksPerAgent())
        .map(job -> NodeLine.ofRanks(job.ranksPerAgent()))
        .orElse(options.line());
  }

  /** The transport has a key of its own, which reveals nothing of the link's key. */
  private static BulkTransport peers(Secret secret, Credentials credentials) {
    return BulkTransport.tcpAndAeron(
        secret.derive("peers"),
        BulkLimits.DEFAULT,
        AeronSettings.in(Path.of("/dev/shm")).orIn(Path.of(System.getProperty("java.io.tmpdir"))),
        credentials == null ? null : Tls.member(credentials));
  }

  /** Returns null if the whole run is on this host. */
  private static Credentials credentials(Options options) throws IOException {
    if (options.credentials() != null) {
      return options.credentials();
    }
    var own = Credentials.ofFolder(new RunFolder(options.secret().toAbsolutePath().getParent()));
    var join = options.join();
    boolean elsewhere =
        join != null && !join.isUnresolved() && !join.getAddress().isLoopbackAddress();
    if (own.isEmpty() && elsewhere) {
      throw new IOException(
          "a secret alone is for masters that listen on loopback: join="
              + join.getHostString()
              + "; join with --token, which muster token RUN shows on the master's host");
    }
    return own.orElse(null);
  }

  private static MasterAddress masterAddress(Options options) {
    if (options.masters() == null) {
      return new SeatedMasters(new MasterAddressFile(options.folder()));
    }
    return options.masters().isEmpty()
        ? () -> master(options)
        : new SeveralMasters(options.masters());
  }

  /** Looks the name of {@code --join} up again: the master may be back at another address. */
  private static Optional<InetSocketAddress> joined(Options options) {
    return Optional.ofNullable(options.join())
        .map(at -> new InetSocketAddress(at.getHostString(), at.getPort()));
  }

  private static Optional<InetSocketAddress> master(Options options) {
    try {
      return RunFiles.read(options.folder().master(), MasterFile.class)
          .map(file -> new InetSocketAddress(file.host(), file.port()))
          .or(() -> joined(options).filter(at -> at.getPort() != 0));
    } catch (IOException unreadable) {
      LOG.warn(
          "cannot read the master's address: file={} cause={}",
          options.folder().master(),
          unreadable.getMessage());
      return joined(options);
    }
  }

  /** No shutdown hooks: they could wait for what is broken. The warden ends the workers. */
  private static void halt(Throwable broken) {
    LOG.error("the agent ends: exitCode={}", BROKEN_INVARIANT, broken);
    Runtime.getRuntime().halt(BROKEN_INVARIANT);
  }
}
