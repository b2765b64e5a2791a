package dev.muster.master.wiring;

import dev.muster.master.console.ConsoleOutlet;
import dev.muster.master.jmx.MasterSnapshot;
import dev.muster.master.jmx.MusterBeans;
import dev.muster.master.jmx.Operator;
import dev.muster.master.job.state.JobConfig;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.report.RunFolderOutlet;
import dev.muster.master.report.RunReport;
import dev.muster.master.report.SampleCount;
import dev.muster.master.scheduler.SchedulerDesk;
import dev.muster.protocol.run.MasterFile;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.tls.Admissions;
import dev.muster.protocol.tls.Token;
import dev.muster.protocol.wire.Secret;
import dev.muster.worker.link.LinkIdentity;
import dev.muster.worker.link.LinkLimits;
import dev.muster.worker.link.LinkServer;
import dev.muster.worker.link.OwnAddress;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * A master in a process of its own: journal, agent links, reports, all around one job core.
 * Everything that can fail for a reason of the user's (address, secret, folder) fails in {@link
 * #start}, before anything is written.
 */
public final class MasterProcess implements RunningMaster {
  static final String VERSION = "0.1.0";

  private final ClusterWiring<JobEvent> wiring;
  private final LinkServer server;
  private final RunReport report;

  private MasterProcess(ClusterWiring<JobEvent> wiring, LinkServer server, RunReport report) {
    this.wiring = wiring;
    this.server = server;
    this.report = report;
  }

  /**
   * Starts, or goes on where the journal of a former master of this run ends.
   *
   * @param config as the run was started: its journal is replayed with it
   * @param wanted the same, but maybe of another size now
   * @param listen other hosts join there with a token, unless it is loopback; port 0, or that of
   *     the former master of this run: that one if it is free, else any
   * @param founding makes the run's authority; null: chance does
   * @param fatal told of a broken invariant or journal; must end the process
   * @throws IOException the address, the secret or the folder cannot be used (definite)
   */
  public static MasterProcess start(
      RunFolder folder,
      JobConfig config,
      JobConfig wanted,
      InetSocketAddress listen,
      Token founding,
      Consumer<Throwable> fatal)
      throws IOException {
    var admissions =
        listen.getAddress().isLoopbackAddress()
            ? Admissions.find(folder)
            : Optional.of(Admissions.open(folder, founding));
    var identity = identity(folder, admissions);
    var former = RunFiles.read(folder.master(), MasterFile.class);
    var reached = JobHost.reached(folder, wanted);
    long startedEpochMillis = System.currentTimeMillis();
    ClusterWiring<JobEvent> wiring = ClusterWiring.start(folder.journal());
    try {
      var outputs = new WorkerOutputRequests(JobHost.handler(wiring::tell));
      var nodes = new Nodes(outputs, config.leaseNs());
      var limits = LinkLimits.of(identity).admitting(wanted.job().workers());
      var server = bind(wiring, listen, former, identity, limits, nodes);
      long incarnation = former.map(MasterFile::incarnation).orElse(0L) + 1;
      var address =
          new MasterFile(
              ProcessHandle.current().pid(),
              reachedAt(listen),
              server.address().getPort(),
              incarnation,
              startedEpochMillis);
      var entries = new JournalCount();
      var answers = new Answers(wiring::tell);
      var report =
          report(
              folder,
              wanted,
              new LocalOperator(folder, wiring::tell, server, answers, outputs),
              () -> snapshot(config, address, entries, nodes));
      boolean reopen =
          Files.exists(folder.formerResult(incarnation - 1)) || !Files.exists(folder.result());
      RunFiles.write(folder.master(), address);
      var revisions = new RevisionFile(folder);
      var host =
          new JobHost(
              config,
              wanted,
              incarnation,
              new SampleCount(folder).lastCommittedStep(),
              reopen,
              report,
              server,
              node -> server.disconnect(node, "declared dead by the master"),
              answers::told,
              revisions.read(),
              revisions::write,
              SchedulerDesk.NONE,
              fatal);
      wiring.host(new JobCodec(), host.reading(entries, reached), fatal);
      return new MasterProcess(wiring, server, report);
    } catch (IOException | RuntimeException e) {
      wiring.stop();
      throw e;
    }
  }

  static LinkIdentity identity(RunFolder folder, Optional<Admissions> admissions)
      throws IOException {
    var secret = Secret.read(folder.secret());
    if (admissions.isEmpty()) {
      return new LinkIdentity(folder.run(), secret);
    }
    var desk = admissions.get();
    return new LinkIdentity(folder.run(), secret, desk.masterTls(), desk);
  }

  private static String reachedAt(InetSocketAddress listen) {
    return listen.getAddress().isAnyLocalAddress()
        ? OwnAddress.ofAll(listen.getAddress(), listen.getPort()).getHostAddress()
        : listen.getHostString();
  }

  @Override
  public InetSocketAddress address() {
    return server.address();
  }

  @Override
  public void stop(String reason) {
    wiring.tell(new JobEvent.StopRequested(reason));
  }

  @Override
  public void stop(int signal, String reason) {
    wiring.tell(new JobEvent.Signalled(signal, reason));
  }

  @Override
  public void tell(RunReport.Outlet outlet) {
    report.add(outlet);
  }

  @Override
  public CompletableFuture<Result> result() {
    return report.result();
  }

  /** Ends links, actors and journal, in this order. */
  @Override
  public void close() {
    wiring.mute();
    server.close("the run is over").toCompletableFuture().join();
    wiring.stop().toCompletableFuture().join();
    report.close();
  }

  private static LinkServer bind(
      ClusterWiring<JobEvent> wiring,
      InetSocketAddress listen,
      Optional<MasterFile> former,
      LinkIdentity identity,
      LinkLimits limits,
      Nodes nodes)
      throws IOException {
    int port = former.map(MasterFile::port).orElse(0);
    if (port == 0 || listen.getPort() != 0 && listen.getPort() != port) {
      return bind(wiring, listen, identity, limits, nodes);
    }
    try {
      return bind(
          wiring, new InetSocketAddress(listen.getAddress(), port), identity, limits, nodes);
    } catch (IOException taken) {
      return bind(
          wiring,
          new InetSocketAddress(listen.getAddress(), 0),
          identity,
          limits,
          nodes); // agents on this host read the new port from master.json
    }
  }

  private static LinkServer bind(
      ClusterWiring<JobEvent> wiring,
      InetSocketAddress listen,
      LinkIdentity identity,
      LinkLimits limits,
      Nodes nodes)
      throws IOException {
    try {
      return LinkServer.bind(wiring.system(), listen, identity, limits, nodes)
          .toCompletableFuture()
          .join();
    } catch (CompletionException e) {
      throw new IOException(
          "cannot listen: address="
              + listen.getHostString()
              + ":"
              + listen.getPort()
              + " reason="
              + e.getCause().getMessage()
              + "; is the port in use? port 0 takes a free one",
          e.getCause());
    }
  }

  private static RunReport report(
      RunFolder folder, JobConfig config, Operator operator, Supplier<MasterSnapshot> master)
      throws IOException {
    var console =
        new ConsoleOutlet(
            folder,
            config.job(),
            master,
            operator,
            () -> new MusterBeans(ManagementFactory.getPlatformMBeanServer(), operator));
    return new RunReport(
        List.of(RunFolderOutlet.of(folder, config.job()), console), new SampleCount(folder));
  }

  private static MasterSnapshot snapshot(
      JobConfig config, MasterFile file, JournalCount entries, Nodes nodes) {
    return new MasterSnapshot(
        config.run().name(),
        "ACTIVE",
        file.incarnation(),
        file.host() + ":" + file.port(),
        file.startedEpochMillis(),
        file.startedEpochMillis(),
        VERSION,
        entries.get(),
        nodes.rows(),
        nodes.hosts(),
        List.of());
  }
}
