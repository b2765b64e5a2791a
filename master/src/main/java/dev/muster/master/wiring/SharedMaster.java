package dev.muster.master.wiring;

import com.typesafe.config.ConfigFactory;
import dev.muster.master.cluster.MasterCluster;
import dev.muster.master.console.ConsoleOutlet;
import dev.muster.master.jmx.MasterSnapshot;
import dev.muster.master.jmx.MusterBeans;
import dev.muster.master.job.state.JobConfig;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.journal.SharedLog;
import dev.muster.master.report.RunFolderOutlet;
import dev.muster.master.report.RunReport;
import dev.muster.master.report.SampleCount;
import dev.muster.master.scheduler.SchedulerDesk;
import dev.muster.protocol.job.MasterSettings;
import dev.muster.protocol.job.Revision;
import dev.muster.protocol.message.ToMasters.Subject;
import dev.muster.protocol.run.MasterAddresses;
import dev.muster.protocol.run.MasterFile;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.tls.Admissions;
import dev.muster.protocol.tls.Token;
import dev.muster.worker.actor.LocalActors;
import dev.muster.worker.actor.TimerThread;
import dev.muster.worker.link.LinkIdentity;
import dev.muster.worker.link.LinkLimits;
import dev.muster.worker.link.LinkServer;
import dev.muster.worker.link.MasterLinks;
import dev.muster.worker.link.OwnAddress;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.ServiceLoader;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.ActorSystem;

/**
 * One of several masters: the journal is their replicated log, and its leader runs the job's core
 * ({@link LeaderTracker}). The followers forward operators' requests, and keep the leader's reports
 * in their run folders ({@link MasterRelay}). All are members of a {@link MasterCluster}.
 */
public final class SharedMaster implements RunningMaster {
  /** An agent that waits here takes a second of silence for a loss. */
  private static final Duration LOOK = Duration.ofMillis(400);

  /** A sole master has no election to follow. Once its round has begun, it only repairs files. */
  private static final Duration SOLE_LOOK = Duration.ofSeconds(2);

  private static final Duration ROUND_START = Duration.ofMinutes(1);

  private final RunFolder folder;
  private final JobConfig config;
  private final JobConfig wanted;
  private final MasterGroup group;
  private final Seat seat; // null unless the run is a named one
  private final Consumer<Throwable> fatal;
  private final ActorSystem<Void> system;
  private final ExecutorService changes =
      Executors.newSingleThreadExecutor(Thread.ofPlatform().daemon().name("lead").factory());
  private final ExecutorService rehearsals =
      Executors.newSingleThreadExecutor(Thread.ofPlatform().daemon().name("rehearsal").factory());
  private final ExecutorService relayed = // Raft does not wait while a long report is parsed.
      Executors.newSingleThreadExecutor(Thread.ofPlatform().daemon().name("relay").factory());
  private final TimerThread checks = new TimerThread("master-checks");
  private final LeaderTracker who;
  private final WorkerOutputRequests outputs;
  private final Nodes nodes;
  private final Answers answers;
  private final SchedulerDesk scheduler;
  private final SharedTokens tokens;
  private final MasterMismatch mismatch;
  private final JournalCount entries = new JournalCount();
  private final CompletableFuture<Result> result = new CompletableFuture<>();
  private final long startedNs = System.nanoTime();
  private volatile MasterFile file;
  private volatile boolean resumes; // a run that had ended, until a leader has taken it up
  private LinkServer server;
  private MasterLinks links;
  private MasterRelay others;
  private volatile MasterCluster cluster;
  private LogThread logHost;
  private volatile SharedLog log;
  private RunReport report;
  private RevisionFile revisions;

  private SharedMaster(
      RunFolder folder,
      JobConfig config,
      JobConfig wanted,
      MasterSettings terms,
      MasterGroup group,
      MasterFile file,
      Admissions admissions,
      Consumer<Throwable> fatal) {
    this.folder = folder;
    this.config = config;
    this.wanted = wanted;
    this.group = group;
    this.file = file;
    this.seat = group.isSeated() ? new Seat(folder, group) : null;
    this.fatal = fatal;
    this.system = LocalActors.start("muster", ConfigFactory.parseResources("muster-agent.conf"));
    this.who =
        new LeaderTracker(group.own(), changes, this::lead, result::completeExceptionally, fatal);
    this.mismatch = new MasterMismatch(group.all().size());
    this.outputs = new WorkerOutputRequests(who);
    this.nodes = new Nodes(outputs, config.leaseNs());
    this.answers = new Answers(who::tellCore);
    this.scheduler = SchedulerDesk.of(terms, System.getenv(), who::tellCore);
    this.tokens = new SharedTokens(admissions, () -> !who.leader().isEmpty());
  }

  /**
   * Starts, or goes on with what the run folder has of the log.
   *
   * @param config as the run was started
   * @param wanted the same, but maybe of another size now
   * @param listen the socket address at which this master listens
   * @param founding the token that all masters of a new run share
   * @param fatal told of a broken invariant; must end the process
   * @throws IOException the address, the secret or the folder cannot be used (definite)
   */
  public static SharedMaster start(
      RunFolder folder,
      JobConfig config,
      JobConfig wanted,
      MasterSettings terms,
      MasterGroup group,
      InetSocketAddress listen,
      Token founding,
      Consumer<Throwable> fatal)
      throws IOException {
    long now = System.currentTimeMillis();
    long incarnation =
        RunFiles.read(folder.master(), MasterFile.class).map(MasterFile::incarnation).orElse(0L)
            + 1;
    var file =
        new MasterFile(
            ProcessHandle.current().pid(),
            listen.getHostString(),
            listen.getPort(),
            incarnation,
            now);
    var admissions = Admissions.open(folder, founding);
    var identity = MasterProcess.identity(folder, Optional.of(admissions));
    var master = new SharedMaster(folder, config, wanted, terms, group, file, admissions, fatal);
    try {
      master.open(identity.withDesk(master.tokens), listen);
      RunFiles.write(folder.master(), master.file);
      master.look(new IsolationTimeout(), new LeaderlessTimeout(), new StandbyWarmUp(config));
      return master;
    } catch (IOException | RuntimeException e) {
      master.system.terminate();
      throw e;
    }
  }

  private void open(LinkIdentity identity, InetSocketAddress listen) throws IOException {
    resumes = hadEnded();
    var place = config.job().checkpoint().folder();
    revisions =
        seat == null || place.isEmpty()
            ? new RevisionFile(folder)
            : RevisionFile.ofNamedRun(folder, place);
    if (seat == null) {
      Files.writeString(folder.masters(), String.join(",", group.all()));
      links = MasterLinks.start(system, identity, group.others());
    } else {
      links = MasterLinks.start(system, identity, group.others(), group.round(), seat::address);
    }
    others = new MasterRelay(group.own(), links, who, answers, outputs, tokens);
    var beans = ManagementFactory.getPlatformMBeanServer();
    var console =
        new ConsoleOutlet(
            folder, wanted.job(), this::snapshot, others, () -> new MusterBeans(beans, others));
    report =
        new RunReport(
            List.of(RunFolderOutlet.of(folder, wanted.job()), console, others),
            new SampleCount(folder));
    var clusterHost = new ClusterHost(who, links, report, console);
    report.add(clusterHost);
    cluster = new MasterCluster(group.own(), group.all(), identity.tls(), clusterHost);
    report.result().thenAccept(result::complete);
    try {
      server =
          LinkServer.bind(
                  system,
                  listen,
                  identity,
                  LinkLimits.of(identity).admitting(wanted.job().workers()),
                  nodes,
                  this::received,
                  cluster::artery)
              .toCompletableFuture()
              .join();
    } catch (CompletionException e) {
      throw new IOException(
          "cannot listen: address="
              + addressAt(listen.getPort())
              + " reason="
              + e.getCause().getMessage(),
          e.getCause());
    }
    file =
        new MasterFile(
            file.pid(),
            file.host(),
            server.address().getPort(),
            file.incarnation(),
            file.startedEpochMillis());
    if (group.all().size() > 1) {
      server.offerStandbyLinks(wanted.agents());
    }
    who.serves(server);
    who.notes(tokens::noted);
    logHost = new LogThread(links);
    var maker =
        ServiceLoader.load(SharedLog.Maker.class)
            .findFirst()
            .orElseThrow(() ->
                new IOException(
                    "this installation lacks the Raft module, which several masters need"));
    log =
        maker.open(
            seat == null ? folder.journalOfMasters() : seat.journal(),
            group.own(),
            group.all(),
            SharedMasterSettings.of(group.all(), Files.readString(folder.job())),
            file.startedEpochMillis() ^ file.pid() << Integer.SIZE,
            logHost,
            who);
    if (group.all().size() > 1) {
      cluster.start(clusterName(), addressAt(file.port()));
    }
  }

  /** Masters of another run or round may have the same certificates, and must stay apart. */
  private String clusterName() {
    return "muster-%08x-%d".formatted(folder.run().name().hashCode(), group.round());
  }

  private String addressAt(int port) {
    return seat == null ? group.own() : OwnAddress.text(file.host(), port);
  }

  /** Returns whether the run had ended here, and its result was moved away to resume it. */
  private boolean hadEnded() {
    try {
      return Files.notExists(folder.result())
          && RunFiles.read(folder.progress(), Progress.class)
              .filter(progress -> progress.state().terminal())
              .isPresent();
    } catch (IOException damaged) { // must not stop a run whose journal is intact
      return false;
    }
  }

  private void received(Subject subject, byte[] marked) {
    links.ofOwnRound(marked).ifPresent(whole -> said(subject, whole));
  }

  private void said(Subject subject, byte[] whole) {
    if (subject == Subject.PROGRESS) {
      resumes = false; // an end that comes after this is a new one
    }
    var opened = log;
    if (subject == Subject.CLUSTER) {
      cluster.received(whole);
    } else if (subject != Subject.LOG) {
      relayed.execute(() -> others.said(subject, whole, report));
    } else if (opened != null) {
      opened.received(whole);
    }
  }

  /** Checks periodically whether to keep waiting for a leader, and tells agents which it is. */
  private void look(
      IsolationTimeout solitude, LeaderlessTimeout leaderless, StandbyWarmUp understudy) {
    if (result.isDone()) {
      return;
    }
    long nowNs = System.nanoTime();
    if (seat != null) {
      seat.superseded()
          .ifPresent(why -> result.completeExceptionally(new SupersededException(why)));
      seat.report(addressAt(file.port()), log.isFounded(), who.leader());
      seat.nodesLost(who.here()).ifPresent(alive -> who.tellCore(new JobEvent.NodesAlive(alive)));
    }
    mismatch
        .look(nowNs, log.isFounded(), links.mismatches(server.otherRun()))
        .ifPresent(why -> result.completeExceptionally(new IllegalStateException(why)));
    boolean led = !who.leader().isEmpty();
    if (leaderless.isTooLong(nowNs, led, cluster.isCutOff() && !links.nobodyListens())) {
      who.sendAway();
    }
    who.sayWhoLeads();
    if (understudy.isDue(nowNs, led && !who.here())) {
      log.entries().thenAcceptAsync(understudy::rehearse, rehearsals);
    }
    boolean settled = links.isEmpty() && who.here() && nowNs - startedNs > ROUND_START.toNanos();
    solitude
        .look(nowNs, led, links.nobodyListens())
        .filter(_ -> seat == null) // the supervisor of a seat decides when to give up
        .ifPresentOrElse(
            why -> result.completeExceptionally(new QuorumLostException(why)),
            () ->
                checks.schedule(
                    system,
                    settled ? SOLE_LOOK : LOOK,
                    () -> look(solitude, leaderless, understudy)));
  }

  private LeaderInbox.Place lead(SharedLog.Term term) throws IOException {
    if (term.entries().isEmpty() && seat == null) {
      CheckpointPlace.requireEmpty(config);
    } else if (term.entries().isEmpty()) {
      CheckpointPlace.requireOwn(config);
    }
    boolean reopen = resumes;
    resumes = false;
    tokens.leads(term);
    var host =
        new JobHost(
            config,
            wanted,
            MasterAddresses.incarnation(group.round(), term.number()),
            new SampleCount(folder).lastCommittedStep(),
            reopen,
            report,
            new LeaderFence(term, server),
            node -> server.disconnect(node, "declared dead by the master"),
            answers::told,
            seat == null || term.entries().isEmpty() ? revisions.read() : Revision.NONE,
            revisions::write,
            scheduler,
            fatal);
    return TermShell.start(system, term, host, entries, seat == null ? List.of() : roundBegins());
  }

  private List<JobEvent> roundBegins() {
    var first = new ArrayList<JobEvent>();
    first.add(new JobEvent.EpochBegun(seat.livingNodes()));
    first.addAll(JobHost.reached(folder, config));
    if (!wanted.size().equals(config.size())) {
      first.add(wanted.size());
    }
    return first;
  }

  private MasterSnapshot snapshot() {
    boolean leads = who.here();
    return new MasterSnapshot(
        config.run().name(),
        leads ? "ACTIVE" : "STANDBY",
        file.incarnation(),
        who.leader(),
        leads ? file.startedEpochMillis() : 0,
        file.startedEpochMillis(),
        MasterProcess.VERSION,
        entries.get(),
        leads ? nodes.rows() : List.of(),
        leads ? nodes.hosts() : List.of(),
        cluster == null ? List.of() : cluster.rows());
  }

  @Override
  public InetSocketAddress address() {
    return server.address();
  }

  @Override
  public void stop(int signal, String reason) {
    stop(reason);
  }

  @Override
  public void stop(String reason) {
    others.stop(reason);
  }

  @Override
  public void tell(RunReport.Outlet outlet) {
    report.add(outlet);
  }

  @Override
  public CompletableFuture<Result> result() {
    return result;
  }

  @Override
  public void resign() {
    log.resign().toCompletableFuture().completeOnTimeout(null, 2, TimeUnit.SECONDS).join();
    CompletableFuture.runAsync(() -> {}, changes) // agents are then told who leads
        .completeOnTimeout(null, LOOK.toMillis(), TimeUnit.MILLISECONDS)
        .join();
  }

  @Override
  public void close() {
    cluster.close();
    who.end();
    changes.shutdown();
    rehearsals.shutdown();
    links.close("this master ends");
    final var unbound = server.close("this master ends").toCompletableFuture();
    log.close().toCompletableFuture().join();
    logHost.end();
    unbound.join();
    relayed.close();
    system.terminate();
    system.getWhenTerminated().toCompletableFuture().join();
    report.close();
  }
}
