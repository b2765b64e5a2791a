package dev.muster.cli;

import dev.muster.cli.console.Header;
import dev.muster.cli.console.Screen;
import dev.muster.cli.process.Interrupts;
import dev.muster.cli.process.NamedPlace;
import dev.muster.cli.process.NodeConsole;
import dev.muster.cli.process.NodeFolder;
import dev.muster.cli.process.NodeSupervisor;
import dev.muster.cli.process.SupervisorConsole;
import dev.muster.cli.rendezvous.Applicant;
import dev.muster.cli.rendezvous.Attempt;
import dev.muster.cli.rendezvous.JobIdentity;
import dev.muster.cli.rendezvous.NodeNames;
import dev.muster.cli.rendezvous.NodeProbe;
import dev.muster.cli.rendezvous.Rendezvous;
import dev.muster.cli.rendezvous.RendezvousStore;
import dev.muster.cli.rendezvous.Reopening;
import dev.muster.cli.rendezvous.RunPointer;
import dev.muster.cli.rendezvous.RunRecord;
import dev.muster.cli.rendezvous.UnrecordedSuccess;
import dev.muster.cli.torchrun.TorchrunFlags;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.run.RunFolder;
import dev.muster.state.storage.Catalog;
import dev.muster.state.storage.Storages;
import dev.muster.worker.host.DeletedRun;
import dev.muster.worker.preload.Preload;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.NotDirectoryException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;

/**
 * {@code muster run --name} on one node: checks the line against the run's record in storage, and
 * hands the node to its {@link NodeSupervisor}.
 *
 * @param home {@code runs/NAME}
 * @param job the job as this node's line describes it, with a checkpoint location
 * @param restarts restarts allowed for the master, and for the agent, within five minutes
 */
record NamedRun(
    String name,
    Path home,
    JobFile job,
    NodeSetting setting,
    TorchrunFlags torchrun,
    JobInputs inputs,
    Branch branch,
    int restarts,
    Screen screen) {

  /**
   * Returns the exit code.
   *
   * @param joined gets the node's run folder once the node is part of the run
   */
  int run(Path data, Consumer<RunFolder> joined) throws IOException, InterruptedException {
    var pointer = new RunPointer(name, Storages.absolute(job.spec().checkpoint().folder()));
    RendezvousStore store;
    try {
      store = pointer.open();
    } catch (IOException noSuchPlace) {
      throw UserError.usage(noSuchPlace.getMessage());
    }
    Optional<RunRecord> record;
    try {
      boolean isHome = RunPointer.read(home).filter(pointer::equals).isPresent();
      new StoppedRun.Named(pointer.place(), isHome ? home : null).completeRewind(screen::line);
      new AbsentLocation(pointer, home).await(screen::line);
      store.recall(home);
      record = store.isEmpty() ? Optional.empty() : token(store).record(store, name);
      if (record.isPresent()) {
        var signed = token(store).signing(store, name);
        record = Optional.of(UnrecordedSuccess.addTo(record.get(), signed, home));
      }
    } catch (IOException e) {
      throw unusable(store, e, !isDefinite(e));
    }
    var withRunMesh = withMeshOf(record);
    if (!withRunMesh.job.equals(job)) {
      return withRunMesh.run(data, joined);
    }
    var folder = new AtomicReference<RunFolder>();
    NodeSupervisor supervisor;
    try {
      if (!branch.isNeeded(pointer, store) && record.isPresent()) {
        record = Optional.of(withThisJob(record.get(), store));
      }
      requireOwn(pointer, record);
      var outcome = record.map(RunRecord::outcome).filter(ended -> ended.succeeded());
      if (outcome.isPresent() && !reopens(store, record.get())) {
        screen.line("the run %s has already succeeded; nothing was started".formatted(name));
        int exitCode = outcome.get().exitCode();
        NodeConsole.summary(outcome.get(), exitCode, home, job.spec().worker().managed())
            .forEach(screen::line);
        return exitCode;
      }
      if (record.isPresent()) {
        awaitRoom(pointer);
      }
      supervisor =
          arrive(
              pointer,
              store,
              data,
              joined.andThen(found -> prepare(found, store)).andThen(folder::set));
    } catch (IOException e) {
      throw unusable(
          store, e, record.isPresent() || Storages.remote(store.place()) && !isDefinite(e));
    } catch (UserError e) {
      // Other nodes have run this job, so one node's full disk must not fail all of it.
      boolean local = e.exitCode() == ExitCodes.FAILED && record.isPresent() && setting.retries();
      throw local ? UserError.requeue(e.getMessage()) : e;
    }
    int exitCode = supervisor.run();
    if (folder.get() != null && ExitCodes.isComplete(exitCode)) {
      publishInputs(folder.get(), store);
    }
    return exitCode;
  }

  private RunRecord withThisJob(RunRecord record, RendezvousStore store)
      throws IOException, InterruptedException {
    if (JobIdentity.change(record.job(), job.spec()).isEmpty()) {
      return record;
    }
    var credential = token(store);
    var secret = credential.token().secretOfRun().orElseThrow();
    return new ChangedLine(inputs, screen::line)
        .take(record, job.spec(), credential.signing(store, name), secret);
  }

  private void prepare(RunFolder folder, RendezvousStore store) {
    inputs.prepare(folder);
    try {
      Branch.tellRanks(folder, store);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    try {
      RecordedLine.write(folder, job, setting);
    } catch (IOException e) {
      screen.line("cannot record this line for --resume, so repeat it to resume the run: " + e);
    }
  }

  private void awaitRoom(RunPointer pointer) throws InterruptedException {
    FullFileSystem.await(new RunFolder(home).shared().getParent(), screen::line);
    if (!Storages.remote(pointer.place())) {
      FullFileSystem.await(Path.of(pointer.place()), screen::line);
    }
  }

  private void publishInputs(RunFolder folder, RendezvousStore store) {
    try {
      JobInputs.publish(folder, store);
    } catch (IOException e) {
      screen.line("cannot store the digests of the job, so no later start compares them: " + e);
    }
  }

  /** Returns whether a run that has succeeded continues, because its job has changed since. */
  private boolean reopens(RendezvousStore store, RunRecord record)
      throws IOException, InterruptedException {
    var credential = token(store);
    var secret = credential.token().secretOfRun().orElseThrow();
    var changes = JobInputs.changes(JobInputs.stored(store), secret, job);
    if (changes.isEmpty()) {
      return false;
    }
    if (!inputs.accepts()) {
      throw JobInputs.refusalOfNamed(name, changes.get());
    }
    screen.line(
        "the run %s has succeeded, and continues with these changes: %s"
            .formatted(name, changes.get()));
    Reopening.propose(credential.signing(store, name), record, "the job has changed");
    return true;
  }

  /** Returns what {@link #run} would do, or throws its refusal. Writes nothing. */
  String inspect() throws IOException {
    var pointer = new RunPointer(name, Storages.absolute(job.spec().checkpoint().folder()));
    var store = pointer.open();
    try {
      if (new UnfinishedRewind(pointer.place()).exists()) {
        return "would complete the interrupted rewind of %s, and resume it".formatted(name);
      }
      var location = new AbsentLocation(pointer, home);
      if (location.isAbsent()) {
        throw location.refusal();
      }
      var token = RunToken.peek(store, setting.expected().several() ? null : home);
      var record = Optional.ofNullable(store.isEmpty() ? null : token.peekRecord(store, name));
      var withRunMesh = withMeshOf(record);
      if (branch.isNeeded(pointer, store)) {
        withRunMesh.requireOwn(pointer, record);
        return "would begin %s after step %d".formatted(name, branch.origin().manifest().step());
      }
      var change = record.flatMap(run -> JobIdentity.change(run.job(), withRunMesh.job.spec()));
      if (change.filter(found -> found.isOfArguments() || inputs.accepts()).isPresent()) {
        return "would resume %s with a change: %s".formatted(name, change.get().text());
      }
      withRunMesh.requireOwn(pointer, record);
      return record.map(RunRecord::outcome).filter(ended -> ended.succeeded()).isPresent()
          ? name
              + " has already succeeded, so the line would start nothing unless the job has changed"
          : (record.isEmpty() ? "would begin " : "would join or resume ") + name;
    } catch (IOException e) {
      throw unusable(store, e, false);
    }
  }

  private NamedRun withMeshOf(Optional<RunRecord> record) {
    var own = record.map(run -> MeshSetting.asIn(run.job().get(MeshSetting.KEY), job)).orElse(job);
    return new NamedRun(name, home, own, setting, torchrun, inputs, branch, restarts, screen);
  }

  private static boolean isDefinite(IOException e) {
    return e instanceof AccessDeniedException || e instanceof NotDirectoryException;
  }

  /** A scheduler repeats exit code 75 without end, so only a transient error gets it. */
  private UserError unusable(RendezvousStore store, IOException cause, boolean mayBeTransient) {
    var message = "cannot use the run's storage: place=%s cause=%s".formatted(store.place(), cause);
    return mayBeTransient && setting.retries()
        ? UserError.requeue(message)
        : UserError.usage(message);
  }

  /** Refuses a line whose name, checkpoint location or job belongs to another run. */
  private void requireOwn(RunPointer pointer, Optional<RunRecord> record) throws IOException {
    if (Files.exists(new RunFolder(home).job())) {
      throw UserError.usage(
          "run folder exists: folder=%s; choose another name, or continue that run with --resume"
              .formatted(home.toAbsolutePath()));
    }
    if (record.isPresent()) {
      JobIdentity.refusal(record.get(), name, JobIdentity.of(job.spec()))
          .ifPresent(reason -> {
            throw UserError.usage(reason + hintAtChange(record.get()));
          });
      return;
    }
    var former = RunPointer.read(home).filter(found -> !found.equals(pointer));
    if (former.isPresent() && hasRun(former.get()) && !branch.isGiven()) {
      throw UserError.usage(
          "the run %s keeps its checkpoints elsewhere: expected=%s actual=%s; pass that location,"
                  .formatted(name, former.get().place(), pointer.place())
              + " or choose another --name");
    }
    refuseBesideDeletedRun(pointer);
    for (var newest : new Catalog(Storages.open(pointer.place())).manifests(1).readable()) {
      if (!newest.run().equals(name)) {
        throw UserError.usage(
            "checkpoints of another run are here: place=%s newestStep=%d; choose an empty location,"
                    .formatted(pointer.place(), newest.step())
                + " and begin from one of them with --from, or resume them with --name "
                + newest.run());
      }
    }
  }

  private String hintAtChange(RunRecord record) {
    return JobIdentity.change(record.job(), job.spec())
        .map(change ->
            change.isOfArguments() || inputs.accepts()
                ? "\nIt is running; to change it, use muster reload, or stop it first."
                : "\nTo continue it with this job, stop it and add --accept-changes.")
        .orElse("");
  }

  /**
   * Refuses a start while a deleted run still has an agent, which would write its checkpoints to
   * the new run's location. The record is read again because another node on this host may just
   * have begun the run.
   */
  private void refuseBesideDeletedRun(RunPointer pointer) throws IOException {
    var folder = pointer.nodeFolder(home, new NodeId(NodeNames.preferred(setting.nodeName())));
    if (DeletedRun.hasAgent(folder) && !hasRun(pointer)) {
      throw UserError.usage(new DeletedRun.StillRunningException(folder.root()).getMessage());
    }
  }

  private static boolean hasRun(RunPointer pointer) {
    try {
      return !pointer.open().isEmpty();
    } catch (IOException mistypedBefore) {
      return false;
    }
  }

  private NodeSupervisor arrive(
      RunPointer pointer, RendezvousStore unverified, Path data, Consumer<RunFolder> joined)
      throws IOException, InterruptedException {
    var credential = token(unverified);
    boolean joinable = credential.shared() && setting.admitsOthers();
    var address = setting.address(joinable);
    var workload =
        Preflight.checkNode(
            home.resolve("nodes"),
            new HostPort(address.getHostAddress(), setting.port()),
            job,
            data);
    var token = credential.token();
    branch.begin(pointer, unverified, token.secretOfRun().orElseThrow(), screen::line);
    pointer.write(home);
    var store = credential.signing(unverified, name);
    var probe = NodeProbe.open(address, setting.port());
    var node =
        NodeNames.claim(
            store, probe, setting.nodeName(), setting.launch(), setting.expected().several());
    var id = new NodeId(node.name());
    var attempt =
        new Attempt(
            setting.launch(),
            HexFormat.of().formatHex(token.authority()),
            job.text(),
            job.spec().workers(),
            joinable && (!address.isLoopbackAddress() || setting.expected().several()));
    var applicant =
        new Applicant(node, name, JobIdentity.of(job.spec()), attempt, setting.expected());
    var files = new NodeFolder(home, pointer.nodeFolder(home, id), id, job.settings(), token);
    var console = new SupervisorConsole(screen);
    var shown =
        new NodeConsole(
            files,
            console,
            torchrun.output(),
            torchrun.logsOf(name + "_" + id + "_" + node.instance().substring(0, 8)),
            header(workload, files),
            setting.expected().together());
    return new NodeSupervisor(
        new NamedPlace(files, new Rendezvous(store, applicant, probe), shown, joined),
        console,
        Interrupts.install(),
        new NodeSupervisor.Terms(job.spec().worker().managed(), torchrun.signals(), restarts));
  }

  private RunToken token(RendezvousStore store) throws IOException {
    return RunToken.of(store, setting.expected().several() ? null : home);
  }

  private List<String> header(Workload workload, NodeFolder files) {
    var spec = job.spec();
    var lines =
        new ArrayList<>(
            Header.lines(
                workload.model(),
                workload.data(),
                spec.workers(),
                spec.spares(),
                Devices.text(),
                Preload.words(spec.worker()),
                files.folder().root().toString()));
    if (setting.expected().several()) {
      lines.addAll(Header.network(spec.checkpoint().folder()));
    }
    return lines;
  }
}
