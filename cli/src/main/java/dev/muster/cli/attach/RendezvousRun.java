package dev.muster.cli.attach;

import dev.muster.cli.RecentChanges;
import dev.muster.cli.Tokens;
import dev.muster.cli.UserError;
import dev.muster.cli.console.RunsTable;
import dev.muster.cli.console.Summary;
import dev.muster.cli.rendezvous.Announcement;
import dev.muster.cli.rendezvous.Outcome;
import dev.muster.cli.rendezvous.RendezvousStore;
import dev.muster.cli.rendezvous.RunPointer;
import dev.muster.cli.rendezvous.RunRecord;
import dev.muster.master.console.ConsoleAddress;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunState;
import dev.muster.protocol.tls.Authority;
import dev.muster.protocol.tls.Token;
import dev.muster.protocol.wire.Secret;
import dev.muster.state.storage.Catalog;
import dev.muster.state.storage.SmallFiles;
import dev.muster.state.storage.Storages;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * A named run, found through its rendezvous by a host that need not run any process of it.
 *
 * @param home {@code runs/NAME}; null if the run was not started in this working folder
 */
public record RendezvousRun(String name, RendezvousStore store, Path home) implements FoundRun {
  /** Covers a fail-over, and several heartbeats of a node that lives. */
  private static final long PATIENCE_NS = TimeUnit.SECONDS.toNanos(6);

  private static final long PAUSE_NS = TimeUnit.MILLISECONDS.toNanos(300);

  private RunRecord record() throws IOException {
    return store
        .record()
        .orElseThrow(() ->
            UserError.failed(
                "the run has not begun, or was deleted: run=%s place=%s"
                    .formatted(name, store.place())));
  }

  private List<RunFolder> nodeFolders() throws IOException {
    return home == null ? List.of() : new RunPointer(name, store.place()).nodeFolders(home);
  }

  @Override
  public List<String> summary(Result result, boolean managed) throws IOException {
    int code =
        Optional.ofNullable(record().outcome()).map(Outcome::exitCode).orElse(result.exitCode());
    var files =
        home == null ? store.place() + "/" + SmallFiles.FOLDER : home.toAbsolutePath().toString();
    var lines =
        Summary.lines(result, code, files, managed, "the same muster run command resumes it");
    return RecentChanges.addTo(lines, result, home == null ? store.place() : files);
  }

  @Override
  public Optional<Result> result() throws IOException {
    return Optional.ofNullable(record().outcome()).map(Outcome::result);
  }

  @Override
  public Optional<RunFolder> folder() throws IOException {
    return nodeFolders().stream()
        .filter(folder -> Files.exists(folder.events()))
        .max(Comparator.comparingLong(folder -> folder.events().toFile().lastModified()));
  }

  @Override
  public Optional<Path> logs(String worker) throws IOException {
    return nodeFolders().stream()
        .flatMap(folder -> new FolderRun(folder).logs(worker).stream())
        .findFirst();
  }

  /** Returns the dashboard that the last master saved when the run ended, as a file. */
  public Optional<Path> storedReport() throws IOException {
    var page = result().isPresent() ? store.kept("report.html").orElse(null) : null;
    if (page == null) {
      return Optional.empty();
    }
    var copy = Optional.ofNullable(home).map(RunFolder::new).map(RunFolder::report);
    return copy.filter(Files::exists).isPresent()
        ? copy
        : Optional.of(Files.write(Files.createTempFile("muster-" + name + "-", ".html"), page));
  }

  @Override
  public Optional<ConsoleAddress> console() throws IOException {
    long sinceNs = System.nanoTime();
    var before = present(record());
    while (true) {
      var record = record();
      var nodes = present(record);
      if (record.outcome() != null || nodes.isEmpty() && before.isEmpty()) {
        return Optional.empty();
      }
      var search = search();
      if (search.leader().isPresent()) {
        return search.leader().map(LeaderSearch.Master::console);
      }
      if (System.nanoTime() - sinceNs > PATIENCE_NS) {
        if (search.follower().isPresent()) {
          return search.follower().map(LeaderSearch.Master::console);
        }
        if (before.containsAll(present(record()))) { // no node has written a heartbeat
          return Optional.empty();
        }
        throw UserError.failed(
            "the run's nodes are alive, but no master answers this host: run=%s; %s\n%s"
                .formatted(name, advice(search.problems()), stored()));
      }
      LockSupport.parkNanos(PAUSE_NS);
    }
  }

  private static String advice(List<String> problems) {
    return problems.isEmpty()
        ? "none has started yet, so try again in a moment"
        : String.join("; ", problems) + "; use this command on one of the nodes";
  }

  private List<Announcement> present(RunRecord record) throws IOException {
    return store.nodes(record.round()).stream()
        .filter(node -> node.phase() != Announcement.Phase.LEFT)
        .toList();
  }

  /** Connects only to addresses that the run has signed. */
  private LeaderSearch search() throws IOException {
    for (var seed : seeds()) {
      var signed = store.signed(seed, name);
      var record = signed.record();
      if (record.isPresent()) {
        var addresses =
            signed.masters(record.get().round()).stream()
                .filter(
                    node -> node.phase() != Announcement.Phase.LEFT && !node.console().isEmpty())
                .map(Announcement::console)
                .toList();
        return LeaderSearch.among(addresses, Authority.of(seed));
      }
    }
    return LeaderSearch.impossible(
        "set MUSTER_TOKEN to the token that the run was started with, and use its version of"
            + " Muster");
  }

  /** Returns candidate seeds of the run's CA: from MUSTER_TOKEN, the storage and node folders. */
  private List<Secret> seeds() throws IOException {
    var seeds = new ArrayList<Secret>();
    Optional.ofNullable(Tokens.given()).flatMap(Token::founds).ifPresent(seeds::add);
    try {
      store.token().flatMap(Token::founds).ifPresent(seeds::add);
    } catch (AccessDeniedException exposed) {
      // No node would use that token either.
    }
    var newest = folder().map(RunFolder::authority).stream();
    var others =
        nodeFolders().stream().map(RunFolder::authority).filter(Files::isReadable).limit(3);
    for (var file : Stream.concat(newest, others).filter(Files::isReadable).toList()) {
      seeds.add(Secret.read(file));
    }
    return seeds.stream().distinct().toList();
  }

  @Override
  public String whyNoMaster() throws IOException {
    return "no node of the run is running: run=%s; the same muster run command resumes it\n%s"
        .formatted(name, stored());
  }

  /** Describes the run as far as its storage knows it. */
  private String stored() throws IOException {
    var nodes = store.nodes(record().round());
    var saved =
        new Catalog(Storages.open(store.place()))
            .list().stream().filter(Catalog.Entry::complete).mapToLong(Catalog.Entry::step).max();
    return "stored in %s: last reported step %d, %s, nodes %s"
        .formatted(
            store.place(),
            step(nodes),
            saved.isPresent() ? "checkpoint of step " + saved.getAsLong() : "no checkpoint",
            nodes.stream()
                .map(node -> node.node().name() + " (" + node.node().host() + ")")
                .collect(
                    Collectors.collectingAndThen(
                        Collectors.joining(", "), all -> all.isEmpty() ? "none" : all)));
  }

  private static long step(List<Announcement> nodes) {
    return nodes.stream().mapToLong(Announcement::step).max().orElse(0);
  }

  @Override
  public RunsTable.Row row(long startedMs) throws IOException {
    var record = record();
    var job = search().leader().map(master -> master.view().job());
    if (job.isPresent()) {
      return new RunsTable.Row(
          name,
          startedMs,
          FoundRun.word(RunState.valueOf(job.get().state()), job.get().inDoubt()),
          job.get().step(),
          job.get().totalSteps());
    }
    var state = present(record).isEmpty() ? "not running" : "no answer";
    return new RunsTable.Row(name, startedMs, state, step(store.nodes(record.round())), 0);
  }
}
