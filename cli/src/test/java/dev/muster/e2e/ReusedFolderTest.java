package dev.muster.e2e;

import static java.nio.file.StandardCopyOption.ATOMIC_MOVE;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.rendezvous.RendezvousStore;
import dev.muster.cli.rendezvous.RunPointer;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.run.RunFolder;
import dev.muster.state.storage.Catalog;
import dev.muster.state.storage.Storages;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A run folder is deleted, and a new run gets its path. */
@Timeout(Await.TEST_SECONDS)
@Tag("recovery")
class ReusedFolderTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();
  private final String name = ProcessTable.unique("named");

  @Test
  void givenUnsavedSnapshotOfTheDeletedRun_thenTheNewRunStartsFromStepZero() throws IOException {
    var storage = muster.directory().resolve("storage");
    Files.createSymbolicLink(storage, Files.createDirectory(storage.resolveSibling("disk")));
    var earlier = muster.run(SmallModel.flags(2, 1_000_000, "--checkpoints", storage.toString()));
    earlier.awaitStep(20);
    Files.move(Files.createFile(storage.resolveSibling("no-disk")), storage, ATOMIC_MOVE);
    ProcessTable.signal(earlier.pid(), "TERM");
    earlier.awaitExit();
    assertThat(earlier.output()).contains("stays in the memory");
    Folders.delete(earlier.folder().root());

    var run = startIn(earlier.folder());

    assertThat(run.awaitExit()).isZero();
    assertThat(run.output()).contains("training starts").doesNotContain("resumes");
    assertThat(run.awaitResult().steps()).isEqualTo(10);
  }

  @Test
  void givenTheDeletedRunStillTrains_thenTheNewRunIsRefused() {
    var earlier = muster.run(SmallModel.flags(2, 1_000_000));
    earlier.awaitStep(5);
    whileSuspended(
        earlier,
        () -> {
          Folders.delete(earlier.folder().root());

          var run = startIn(earlier.folder());

          assertThat(run.awaitExit()).isEqualTo(2);
          assertThat(run.output()).contains("is still running");
          assertThat(earlier.folder().root()).doesNotExist();
        });
    earlier.awaitEvent("files.lost", event -> event.text().contains("was deleted"));
    ProcessTable.signal(earlier.pid(), "TERM");
    earlier.awaitExit();
    assertThat(earlier.awaitResult().checkpointStep()).isGreaterThanOrEqualTo(5);
  }

  @ParameterizedTest
  @ValueSource(strings = {"", "checkpoints"})
  void givenSuspendedNamedRun_whenItsFilesAreDeleted_thenTheSameNameIsRefused(String deleted)
      throws IOException {
    var runs = muster.directory().resolve("runs");
    Files.createSymbolicLink(runs, Files.createDirectory(runs.resolveSibling("scratch")));
    var earlier = startNamed(home(), 1_000_000);
    earlier.awaitStep(20);

    whileSuspended(
        earlier,
        () -> {
          Folders.delete(home().resolve(deleted));

          var run = startNamed(home(), 10);

          assertThat(run.awaitExit()).isEqualTo(2);
          assertThat(run.output()).contains("is still running");
          assertThat(home().resolve(deleted)).doesNotExist();
        });

    var store = RendezvousStore.at(home().resolve("checkpoints").toString());
    earlier.await("the record is restored", store::record);
    earlier.awaitStep(earlier.awaitStep(20).step() + 5);
    ProcessTable.signal(earlier.pid(), "TERM");
    assertThat(earlier.awaitExit()).isEqualTo(143);
    assertThat(store.record().orElseThrow().outcome().result().checkpointStep()).isGreaterThan(20);
  }

  @Test
  void givenSuspendedNamedRun_whenItStartsOverElsewhere_thenTheOldRunSavesNothingThere()
      throws IOException {
    var place = muster.directory().resolve("saved");
    var catalog = new Catalog(Storages.open(place.toString()));
    var earlier =
        startNamed(
            home(), 1_000_000, "--checkpoints=" + place, "-Dmuster.checkpoint.persist=100ms");
    earlier.awaitStep(20);

    whileSuspended(
        earlier,
        () -> {
          Folders.delete(place);
          var elsewhere = muster.directory().resolve(name);
          var run = startNamed(elsewhere, 10, "--checkpoints=" + place, "--run-dir=" + elsewhere);
          assertThat(run.awaitExit()).isZero();

          // The command stays suspended, or it would race with its agent's next checkpoint.
          var services = ProcessHandle.of(earlier.pid()).orElseThrow().descendants();
          services.forEach(each -> ProcessTable.signalIfAlive(each.pid(), "CONT"));
          earlier.await(
              "a checkpoint is refused",
              () -> {
                assertThat(catalog.manifests(1).readable().getFirst().step()).isEqualTo(10);
                return earlier.events("checkpoint.failed").stream()
                    .filter(event -> event.text().contains("another run has begun"))
                    .findAny();
              });
        });

    assertThat(earlier.awaitExit()).isEqualTo(2);
    assertThat(catalog.manifests(1).readable().getFirst().step()).isEqualTo(10);
  }

  @Test
  void givenSuspendedNamedRun_whenItsSuccessorResumesInItsFolder_thenRefusedUntilItHasEnded()
      throws IOException {
    var place = muster.directory().resolve("saved");
    var checkpoints = "--checkpoints=" + place;
    var earlier = startNamed(home(), 1_000_000, checkpoints);
    earlier.awaitStep(200);

    whileSuspended(
        earlier,
        () -> {
          Folders.delete(place);
          var elsewhere = muster.directory().resolve(name);
          stopAfter(1, startNamed(elsewhere, 1_000_000, checkpoints, "--run-dir=" + elsewhere));

          var refused = startNamed(home(), 1_000_000, checkpoints);

          assertThat(refused.awaitExit()).as(refused.output()).isEqualTo(2);
          assertThat(refused.output()).contains("is still running");
        });
    assertThat(earlier.awaitExit()).isEqualTo(2);

    var saved = new Catalog(Storages.open(place.toString())).manifests(1).readable().getFirst();
    var run = startNamed(home(), 1_000_000, checkpoints);
    run.await(
        "it resumes", () -> run.output().lines().filter(l -> l.contains("resumes")).findAny());
    stopAfter(saved.step() + 1, run);
    assertThat(run.output()).containsPattern("resumes.* step " + saved.step() + "\\b");
  }

  private static void stopAfter(long step, MusterProcess run) {
    run.awaitStep(step);
    ProcessTable.signal(run.pid(), "TERM");
    assertThat(run.awaitExit()).as(run.output()).isEqualTo(143);
  }

  /** Suspends all processes, which would otherwise recreate the files. */
  private static void whileSuspended(MusterProcess run, Runnable action) {
    var command = ProcessHandle.of(run.pid()).orElseThrow();
    var processes = Stream.concat(Stream.of(command), command.descendants()).toList();
    processes.forEach(each -> ProcessTable.signalIfAlive(each.pid(), "STOP"));
    try {
      action.run();
    } finally {
      processes.stream()
          .filter(ProcessHandle::isAlive)
          .forEach(each -> ProcessTable.signalIfAlive(each.pid(), "CONT"));
    }
  }

  private Path home() {
    return muster.directory().resolve("runs").resolve(name);
  }

  private MusterProcess startNamed(Path home, int steps, String... more) {
    var line = Stream.of("run", "--name", name, "--nnodes", "1", "--node-rank", "0");
    var flags = Stream.of(SmallModel.flags(2, steps, more));
    var folder = new RunPointer(name, "").nodeFolder(home, new NodeId("n0"));
    return muster.command(folder, Stream.concat(line, flags).toArray(String[]::new));
  }

  private MusterProcess startIn(RunFolder folder) {
    var line = Stream.of("run", "--run-dir", folder.root().toString());
    var flags = Stream.of(SmallModel.flags(2, 10));
    return muster.command(folder, Stream.concat(line, flags).toArray(String[]::new));
  }
}
