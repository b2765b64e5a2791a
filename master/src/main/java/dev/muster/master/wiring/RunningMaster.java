package dev.muster.master.wiring;

import com.typesafe.config.ConfigFactory;
import dev.muster.master.cluster.MasterCluster;
import dev.muster.master.console.ConsoleOutlet;
import dev.muster.master.console.RecordKeeper;
import dev.muster.master.console.RunRecord;
import dev.muster.master.jmx.MasterSnapshot;
import dev.muster.master.jmx.MusterBeans;
import dev.muster.master.job.state.JobConfig;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.report.RunFolderOutlet;
import dev.muster.master.report.RunReport;
import dev.muster.master.report.SampleCount;
import dev.muster.master.scheduler.SchedulerDesk;
import dev.muster.protocol.Generation;
import dev.muster.protocol.core.Observation;
import dev.muster.protocol.job.MasterSettings;
import dev.muster.protocol.job.Revision;
import dev.muster.protocol.message.ToMasters.Subject;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.MasterAddresses;
import dev.muster.protocol.run.MasterFile;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.tls.Admissions;
import dev.muster.protocol.tls.Token;
import dev.muster.protocol.wire.Secret;
import dev.muster.raft.RaftLogs;
import dev.muster.raft.SharedLog;
import dev.muster.worker.actor.JvmFlags;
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
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.ActorSystem;

/**
 * A master in a process of its own. The journal is the log of the run's masters, whether there is
 * one or several, and its leader runs the job's core ({@link LeaderTracker}). Followers forward
 * operators' requests, and keep the leader's reports in their run folders ({@link MasterRelay}).
 * Several masters are members of a {@link MasterCluster}.
 */
public final class RunningMaster {
  private static final String VERSION = "0.1.0";

  /** An agent that waits here takes a second of silence for a loss. */
  private static final Duration LOOK = Duration.ofMillis(400);

  /** A sole master has no election to follow. Once its round has begun, it only repairs files. */
  private static final Duration SOLE_LOOK = Duration.ofSeconds(2);

  private static final Duration ROUND_START = Duration.ofMinutes(1);

  private final RunFolder folder;
  private final JobConfig config;
  private final JobConfig wanted;
  private final MasterGroup group;
  private final Seat seat; // null unless the run is named
  private final Consumer<Throwable> fatal;
  private final ActorSystem<Void> system;
  private final ExecutorService changes =
      Executors.newSingleThreadExecutor(Thread.ofPlatform().daemon().name("lead").factory());
  private final ExecutorService warmUps =
      Executors.newSingleThreadExecutor(Thread.ofPlatform().daemon().name("warm-up").factory());
  private final ExecutorService relayed = // Raft does not wait while a long report is parsed.
      Executors.newSingleThreadExecutor(Thread.ofPlatform().daemon().name("relay").factory());
  private final TimerThread checks = new TimerThread("master-checks");
  private final LeaderTracker who;
  private final WorkerOutputRequests outputs;
  private final Nodes nodes;
  private final Answers answers;
  private final SchedulerDesk scheduler;
  private final SharedTokens tokens; // null if this master is alone
  private final MasterMismatch mismatch;
  private final ExecutorService history =
      Executors.newSingleThreadExecutor(Thread.ofPlatform().daemon().name("history").factory());
  private final JournalCount entries = new JournalCount();
  private final CompletableFuture<Result> result = new CompletableFuture<>();
  private final long startedNs = System.nanoTime();
  private volatile MasterFile file;
  private volatile boolean resumes; // the run had ended, and no leader has resumed it yet
  private LinkServer server;
  private MasterLinks links;
  private MasterRelay others;
  private volatile MasterCluster cluster;
  private LogThread logHost;
  private volatile SharedLog log;
  private RecordKeeper keeper;
  private RunReport report;
  private RevisionFile revisions;

  private RunningMaster(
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
    this.tokens =
        group.isAlone() ? null : new SharedTokens(admissions, () -> !who.leader().isEmpty());
  }

  /**
   * Starts a master, which continues any log that the run folder holds.
   *
   * @param config the configuration with which the run was started
   * @param wanted the same configuration, possibly with another size
   * @param listen other hosts join there with a token, unless the master is alone on loopback
   * @param founding the token from which a new run's certificate authority is derived; null: a
   *     random secret is used
   * @param fatal notified of a broken invariant; must end the process
   * @throws IOException the address, the secret or the folder cannot be used (definite)
   */
  public static RunningMaster start(
      RunFolder folder,
      JobConfig config,
      JobConfig wanted,
      MasterSettings terms,
      MasterGroup group,
      InetSocketAddress listen,
      Token founding,
      Consumer<Throwable> fatal)
      throws IOException {
    JvmFlags.require();
    var former = RunFiles.read(folder.master(), MasterFile.class);
    var file =
        new MasterFile(
            ProcessHandle.current().pid(),
            MasterPort.host(listen),
            listen.getPort(),
            former.map(MasterFile::incarnation).orElse(0L) + 1,
            System.currentTimeMillis());
    var admissions =
        group.isAlone() && listen.getAddress().isLoopbackAddress()
            ? Admissions.find(folder).orElse(null)
            : Admissions.open(folder, founding);
    var secret = Secret.read(folder.secret());
    var identity =
        admissions == null
            ? new LinkIdentity(folder.run(), secret)
            : new LinkIdentity(folder.run(), secret, admissions.masterTls(), admissions);
    var master = new RunningMaster(folder, config, wanted, terms, group, file, admissions, fatal);
    try {
      if (group.isAlone()) {
        master.who.hasNoRivals();
        master.open(identity, listen, former.map(MasterFile::port).orElse(0));
      } else {
        master.open(identity.withDesk(master.tokens), listen, 0);
        master.look(new IsolationTimeout(), new LeaderlessTimeout(), new StandbyWarmUp(config));
      }
      return master;
    } catch (IOException | RuntimeException e) {
      master.system.terminate();
      throw e;
    }
  }

  private void open(LinkIdentity identity, InetSocketAddress listen, int formerPort)
      throws IOException {
    resumes = isResumed();
    var place = config.job().checkpoint().folder();
    revisions =
        seat == null || place.isEmpty()
            ? new RevisionFile(folder)
            : RevisionFile.ofNamedRun(folder, place);
    if (seat == null && !group.isAlone()) {
      Files.writeString(folder.masters(), String.join(",", group.all()));
    }
    links =
        MasterLinks.start(
            system,
            identity,
            group.others(),
            group.round(),
            seat == null ? Optional::of : seat::address);
    var settings = group.isAlone() ? new FolderSettings(folder) : null;
    others = new MasterRelay(group.own(), links, who, answers, outputs, tokens, settings);
    var beans = ManagementFactory.getPlatformMBeanServer();
    keeper = new RecordKeeper(folder, wanted.job(), who::here);
    var console =
        new ConsoleOutlet(
            folder, keeper, this::snapshot, others, () -> new MusterBeans(beans, others));
    report =
        new RunReport(
            keeper,
            List.of(RunFolderOutlet.of(folder, wanted.job()), console, others),
            new SampleCount(folder));
    others.reportsTo(report);
    var clusterHost = new ClusterHost(who, links, report, console);
    report.add(clusterHost);
    cluster = new MasterCluster(group.own(), group.all(), identity.tls(), clusterHost);
    report.result().thenAccept(result::complete);
    BiConsumer<Subject, byte[]> masters = group.isAlone() ? null : this::received;
    var limits = LinkLimits.of(identity).admitting(wanted.job().workers());
    server =
        MasterPort.bind(
            listen,
            formerPort,
            at -> LinkServer.bind(system, at, identity, limits, nodes, masters, cluster::artery));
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
    if (tokens != null) {
      who.notes(tokens::noted);
    }
    logHost = new LogThread(links);
    log =
        RaftLogs.open(
            journal(),
            group.own(),
            group.all(),
            group.others().isEmpty()
                ? ""
                : SharedMasterSettings.of(group.all(), Files.readString(folder.job())),
            file.startedEpochMillis() ^ file.pid() << Integer.SIZE,
            logHost,
            who);
    RunFiles.write(folder.master(), file);
    if (group.all().size() > 1) {
      cluster.start(clusterName(), addressAt(file.port()));
    }
  }

  private Path journal() throws IOException {
    if (seat != null) {
      return seat.journal();
    }
    return group.isAlone() ? folder.journalOfRound(0) : folder.journalOfMasters();
  }

  /** Masters of another run or round may have the same certificates, and must stay apart. */
  private String clusterName() {
    return "muster-%08x-%d".formatted(folder.run().name().hashCode(), group.round());
  }

  private String addressAt(int port) {
    return seat == null && !group.isAlone() ? group.own() : OwnAddress.text(file.host(), port);
  }

  /**
   * Returns whether the user wants the run to resume although it has ended. One of several masters
   * may also have been away while the other masters ended the run.
   */
  private boolean isResumed() {
    if (group.isAlone()) {
      return Files.exists(folder.formerResult(file.incarnation() - 1))
          || !Files.exists(folder.result());
    }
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
    links.ofOwnRound(marked).ifPresent(message -> said(subject, message));
  }

  private void said(Subject subject, byte[] message) {
    if (subject == Subject.PROGRESS) {
      resumes = false; // an end that comes after this is a new end
    }
    var opened = log;
    if (subject == Subject.CLUSTER) {
      cluster.received(message);
    } else if (subject != Subject.LOG) {
      relayed.execute(() -> others.said(subject, message));
    } else if (opened != null) {
      opened.received(message);
    }
  }

  /** Checks periodically whether to keep waiting for a leader, and names the leader to agents. */
  private void look(
      IsolationTimeout isolation, LeaderlessTimeout leaderless, StandbyWarmUp warmUp) {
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
    if (warmUp.isDue(nowNs, led && !who.here())) {
      log.entries().thenAcceptAsync(warmUp::replay, warmUps);
    }
    boolean settled = links.isEmpty() && who.here() && nowNs - startedNs > ROUND_START.toNanos();
    isolation
        .look(nowNs, led, links.nobodyListens())
        .filter(_ -> seat == null) // the supervisor of a seat decides when to give up
        .ifPresentOrElse(
            why -> result.completeExceptionally(new QuorumLostException(why)),
            () ->
                checks.schedule(
                    system, settled ? SOLE_LOOK : LOOK, () -> look(isolation, leaderless, warmUp)));
  }

  private LeaderInbox.Place lead(SharedLog.Term term) throws IOException {
    if (term.entries().isEmpty() && seat != null) {
      CheckpointPlace.requireOwn(config);
    } else if (term.entries().isEmpty() && !group.isAlone()) {
      CheckpointPlace.requireEmpty(config);
    }
    noteResume();
    boolean reopen = resumes;
    resumes = false;
    if (tokens != null) {
      tokens.leads(term);
    }
    var host =
        new JobHost(
            config,
            wanted,
            incarnation(term),
            new SampleCount(folder).lastCommittedStep(),
            reopen,
            report,
            new LeaderFence(term, server),
            node -> server.disconnect(node, "declared dead by the master"),
            answers::told,
            seat == null || term.entries().isEmpty() ? revisions.read() : Revision.NONE,
            revisions::write,
            new KeptChanges(folder, revisions.place(), config.job().checkpoint().folder(), history)
                ::add,
            scheduler,
            fatal);
    var ifEmpty =
        seat != null
            ? roundBegins()
            : group.isAlone() ? JobHost.reached(folder, wanted) : List.<JobEvent>of();
    return TermShell.start(system, folder, term, host, entries, ifEmpty);
  }

  /**
   * A master whose supervisor is younger than the record belongs to a new command, so the time
   * since the record's last line was not allocated. The start of a process is known to a second.
   */
  private void noteResume() {
    long lastMillis = keeper.look(RunRecord::updatedEpochMillis);
    var began = ProcessHandle.current().parent().flatMap(parent -> parent.info().startInstant());
    if (lastMillis > 0 && began.filter(at -> at.toEpochMilli() + 1000 > lastMillis).isPresent()) {
      report.observe(new Observation(Event.RESUMED, "the run is started again", Map.of()));
    }
  }

  /** A master that is alone counts its starts, because its log may have been deleted or rewound. */
  private long incarnation(SharedLog.Term term) {
    return group.isAlone()
        ? file.incarnation()
        : MasterAddresses.incarnation(group.round(), term.number());
  }

  private List<JobEvent> roundBegins() {
    var first = new ArrayList<JobEvent>();
    first.add(new JobEvent.EpochBegun(seat.livingNodes()));
    first.add(
        new JobEvent.GenerationsUsed(new Generation(keeper.look(RunRecord::highestGeneration))));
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
        group.isAlone() ? addressAt(file.port()) : who.leader(),
        leads ? file.startedEpochMillis() : 0,
        file.startedEpochMillis(),
        VERSION,
        entries.get(),
        leads ? nodes.rows() : List.of(),
        leads ? nodes.hosts() : List.of(),
        cluster == null ? List.of() : cluster.rows());
  }

  /** Returns where agents connect. */
  public InetSocketAddress address() {
    return server.address();
  }

  /**
   * Asks for the end of the job; its result comes later.
   *
   * @param signal the number of the signal for the ranks of an unmanaged command; 0: the default
   */
  public void stop(int signal, String reason) {
    others.stop(new MasterRelay.Stop(signal, reason));
  }

  /** Adds an outlet for the run's reports. */
  public void tell(RunReport.Outlet outlet) {
    report.add(outlet);
  }

  /** Completes once {@code result.json} is written; fails when this master cannot continue. */
  public CompletableFuture<Result> result() {
    return result;
  }

  /** Lets another master take over, if there is one. Blocks for a few seconds at most. */
  public void resign() {
    log.resign().toCompletableFuture().completeOnTimeout(null, 2, TimeUnit.SECONDS).join();
    CompletableFuture.runAsync(() -> {}, changes) // agents are then told who leads
        .completeOnTimeout(null, LOOK.toMillis(), TimeUnit.MILLISECONDS)
        .join();
  }

  /** Ends the core, the links, the log and the reports, and returns when they have ended. */
  public void close() {
    cluster.close();
    who.end();
    changes.shutdown();
    warmUps.shutdown();
    links.close("this master ends");
    final var unbound = server.close("this master ends").toCompletableFuture();
    log.close().toCompletableFuture().join();
    logHost.end();
    unbound.join();
    relayed.close();
    system.terminate();
    system.getWhenTerminated().toCompletableFuture().join();
    report.close();
    // A storage that does not answer must not keep the master alive.
    CompletableFuture.runAsync(() -> {}, history)
        .completeOnTimeout(null, 10, TimeUnit.SECONDS)
        .join();
  }
}
