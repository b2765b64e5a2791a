package dev.muster.worker.host;

import dev.muster.protocol.run.FileCopies;
import dev.muster.protocol.run.FolderWatch;
import dev.muster.worker.agent.AgentEvent;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Recreates an agent's files when they are deleted during a run, and reports the loss: its folder
 * in shared memory, its part of the run folder, the checkpoint folder. It has its own thread,
 * because a network file system may block.
 */
final class FileRepair implements AutoCloseable {
  private static final Logger LOG = LoggerFactory.getLogger(FileRepair.class);
  private static final long EVERY_MS = 1_000;
  private static final int CHECKS_PER_COPY = 10;

  /** Shared memory is checked every time. Folders cost more, and their repair can wait. */
  private static final int CALM_AFTER_TICKS = 30;

  private static final int CALM_TICKS_PER_CHECK = 5;

  /** A master that uses the same run folder goes first: it also recognizes a rename. */
  private static final int CHECKS_LEFT_TO_MASTER = 6;

  private final HostSettings settings;
  private final WorkerProcesses workers;
  private final Checkpoints checkpoints;
  private final Consumer<AgentEvent> sink;
  private final FileCopies copies;
  private final ScheduledExecutorService thread =
      Executors.newSingleThreadScheduledExecutor(
          Thread.ofPlatform().daemon().name("agent-files").factory());
  private final FolderWatch watch = FolderWatch.inherited();
  private long ticks;
  private long checks;
  private int checksWithoutFolder;
  private boolean hadLogs;
  private volatile boolean closed;

  /** Starts watching the files as they are now. */
  FileRepair(
      HostSettings settings,
      WorkerProcesses workers,
      Checkpoints checkpoints,
      Consumer<AgentEvent> sink) {
    this.settings = settings;
    this.workers = workers;
    this.checkpoints = checkpoints;
    this.sink = sink;
    var folder = settings.folder();
    var node = settings.node();
    this.copies =
        new FileCopies(
            List.of(folder.agent(node), folder.consumerPass(node), folder.identity(node)));
    thread.scheduleWithFixedDelay(this::check, EVERY_MS, EVERY_MS, TimeUnit.MILLISECONDS);
  }

  private void check() {
    sharedMemory();
    boolean calm = ++ticks > CALM_AFTER_TICKS && checksWithoutFolder == 0;
    if (calm && ticks % CALM_TICKS_PER_CHECK != 0) {
      return;
    }
    try {
      if (runFolderChanged() || checksWithoutFolder > 0) {
        runFolder();
      }
      storage();
    } catch (IOException e) {
      watch.again(settings.folder().root());
      LOG.debug("files cannot be repaired now: cause={}", e.toString());
    }
  }

  /** Also called before each use of shared memory that would fail without the folder. */
  synchronized void sharedMemory() {
    if (closed || !workers.socketDeleted()) {
      return;
    }
    try {
      create(settings.shared());
      checkpoints.recreateFolder();
      workers.recreateSharedFiles();
      report(
          "the run's files in shared memory (%s) were deleted: Muster recreated them and training"
                  .formatted(settings.shared())
              + " continues; the ranks keep their state and write new snapshots. systemd does this"
              + " at logout: run loginctl enable-linger, or set RemoveIPC=no in logind.conf",
          false);
    } catch (IOException e) {
      LOG.warn("cannot recreate shared memory: folder={} cause={}", settings.shared(), "" + e);
    }
  }

  private boolean runFolderChanged() {
    var folder = settings.folder();
    boolean changed = false;
    for (var each : List.of(folder.root(), folder.agents(), folder.logs())) {
      changed |= watch.changed(each);
    }
    return changed;
  }

  private void runFolder() throws IOException {
    var folder = settings.folder();
    final boolean gone = Files.notExists(folder.root());
    boolean incomplete =
        Files.notExists(folder.samples()) || hadLogs && Files.notExists(folder.logs());
    checksWithoutFolder = incomplete ? checksWithoutFolder + 1 : 0;
    if (closed || incomplete && checksWithoutFolder <= CHECKS_LEFT_TO_MASTER) {
      return;
    }
    create(folder.agents());
    samples();
    for (Path logs : workers.logFolders()) {
      create(logs);
    }
    hadLogs = Files.exists(folder.logs());
    synchronized (copies) {
      if (watch.isActive() || ++checks < CHECKS_PER_COPY || checks % CHECKS_PER_COPY == 0) {
        copies.refresh();
      }
      copies.restore();
    }
    if (gone) {
      report(
          "its run folder %s was deleted: Muster recreated it and training continues; the output"
                  .formatted(folder.root())
              + " of its running workers is no longer saved",
          false);
    }
  }

  /** A new worker opens its sample log as it starts, and cannot wait for the next check. */
  void beforeLaunch() {
    sharedMemory();
    try {
      samples();
      if (watch.isActive()) { // It learns late of what another host has deleted.
        create(settings.folder().agents());
        synchronized (copies) {
          copies.restore();
        }
      }
    } catch (IOException e) {
      LOG.warn("cannot recreate the run folder: cause={}", e.toString());
    }
  }

  private void samples() throws IOException {
    if (Files.notExists(settings.folder().samples())) {
      create(settings.folder().samples());
      Files.writeString(settings.folder().samplesIncomplete(), "");
    }
  }

  private void storage() throws IOException {
    if (checksWithoutFolder == 0 && checkpoints.deleted()) {
      report(
          "the checkpoints in %s were deleted: Muster writes a new one from the ranks' state;"
                  .formatted(checkpoints.storage())
              + " earlier steps can no longer be restored",
          true);
    }
  }

  private void report(String text, boolean checkpointsLost) {
    LOG.warn("{}", text);
    sink.accept(new AgentEvent.FilesLost(text, checkpointsLost));
  }

  private static void create(Path folder) throws IOException {
    if (!Files.isDirectory(folder)) {
      Files.createDirectories(
          folder,
          PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
    }
  }

  /** Returns when nothing is recreated any more, so that the agent can delete its own files. */
  @Override
  public void close() {
    synchronized (this) {
      closed = true;
    }
    thread.shutdown();
    try {
      thread.awaitTermination(1, TimeUnit.SECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}
