package dev.muster.cli;

import dev.muster.cli.process.Pids;
import dev.muster.cli.process.Programs;
import dev.muster.cli.process.RunsDirectory;
import dev.muster.collectives.nccl.NcclLibrary;
import dev.muster.protocol.RunId;
import dev.muster.protocol.job.JavaClass;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.ShellLine;
import dev.muster.protocol.run.MasterFile;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.state.storage.Storages;
import dev.muster.worker.host.Rewind;
import dev.muster.worker.link.OwnAddress;
import java.io.IOException;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/**
 * What must hold before a run writes its first file. Each check says what is wrong, where, and what
 * to do.
 */
final class Preflight {
  private static final long MIB = 1L << 20;

  /** Logs, journal and events of a short run. */
  private static final long DISK_BYTES_MIN = 64 * MIB;

  /** The run has its journal; a checkpoint that finds no room takes that of an older one. */
  private static final long RESUMED_BYTES_MIN = 8 * MIB;

  /** A master reports its progress at least every four seconds. */
  private static final long REPORT_MS = 5_000;

  /** A master whose last report is this old is gone, even if the hosts' clocks differ a little. */
  private static final long SILENT_MS = 10_000;

  private static final long POLL_MS = 200;

  private Preflight() {}

  /**
   * All of it.
   *
   * @param data null when none was named
   */
  static Workload check(Path root, HostPort listen, JobFile job, Path data) throws IOException {
    if (!job.shipped()) {
      dataReadable(data);
    }
    var workload = Workload.of(job);
    newFolder(root.toAbsolutePath().normalize());
    check(root, listen, job, workload);
    storageFree(job.spec().checkpoint().folder());
    return workload;
  }

  /**
   * For one of several masters: whichever leads first looks at the storage, and an agent of this
   * host may have made the folder.
   */
  static void checkOneOfSeveral(Path root, HostPort listen, JobFile job) throws IOException {
    if (!new RunFolder(root).isOfAgent()) {
      newFolder(root.toAbsolutePath().normalize());
    }
    check(root, listen, job, Workload.of(job));
  }

  /** For a node of a named run, whose folder and checkpoints may exist. */
  static Workload checkNode(Path root, HostPort listen, JobFile job, Path data) throws IOException {
    if (!job.shipped()) {
      dataReadable(data);
    }
    var workload = Workload.of(job);
    int ranks = job.settings().ranksPerAgent();
    check(root, listen, job, workload, ranks > 0 ? ranks : job.spec().workers());
    programThere(job);
    return workload;
  }

  private static void check(Path root, HostPort listen, JobFile job, Workload workload)
      throws IOException {
    check(root, listen, job, workload, job.spec().workers());
  }

  private static void check(Path root, HostPort listen, JobFile job, Workload workload, int ranks)
      throws IOException {
    if (!Programs.onPath("setsid")) {
      throw UserError.failed(
          "setsid is not on the PATH; install util-linux: workers need process groups of their"
              + " own");
    }
    var parent = existing(root.toAbsolutePath().normalize().getParent());
    if (!Files.isWritable(parent)) {
      throw UserError.failed("cannot write here: folder=" + parent + "; use --run-dir");
    }
    diskRoom(parent);
    long processes = ranks + job.spec().spares();
    space(
        Path.of("/dev/shm"),
        processes * workload.sharedBytesPerRank(),
        "give the container more (--shm-size), or use fewer workers");
    portFree(listen);
    ncclThere(job.spec().worker());
  }

  /**
   * Asked once now, not when the first checkpoint is due. A new run must find nothing there, also
   * of a former one of its name: it would remove, or go on with, what is not its own.
   *
   * @param place empty for that in the run folder
   */
  private static void storageFree(String place) {
    try {
      var steps = place.isEmpty() ? List.<Long>of() : Storages.open(place).steps();
      if (!steps.isEmpty()) {
        throw UserError.usage(
            "checkpoints of another run are here: place="
                + place
                + " newestStep="
                + steps.getLast()
                + "; choose an empty location, or resume that run: muster run --resume RUN. With"
                + " --name NAME, the same command begins a run and resumes it");
      }
      if (!place.isEmpty() && Storages.smallFiles(place).read(Rewind.DONE).isPresent()) {
        throw UserError.usage(
            "another run was rewound here: place=%s; choose an empty location, or delete its .muster"
                .formatted(place));
      }
    } catch (IOException e) {
      throw UserError.usage(e.getMessage());
    }
  }

  /** Workers look for themselves too: those with a path of libraries of their own find others. */
  private static void ncclThere(JobSpec.WorkerSpec worker) {
    if (worker.gpus() == JobSpec.Gpus.NCCL
        && !worker.environment().containsKey("LD_LIBRARY_PATH")) {
      NcclLibrary.missingFile()
          .ifPresent(why -> {
            throw UserError.failed(
                why + "; or set muster.worker.gpus=auto to use GPUs only if all workers have one");
          });
    }
  }

  private static void newFolder(Path root) {
    var name = root.getFileName().toString();
    if (!RunId.valid(name)) {
      throw UserError.usage(
          "bad name of a run folder: name="
              + name
              + "; use at most 48 letters, digits, '_' and, not first, '.' and '-'");
    }
    if (Files.exists(root)) {
      throw UserError.usage(
          "run folder exists: folder="
              + root
              + "; choose another name, or continue that run with --resume");
    }
    var parent = existing(root.getParent());
    if (!Files.isDirectory(parent)) {
      throw UserError.usage(
          "not a folder: path=" + parent + "; the run folder cannot be made in it");
    }
  }

  /** For agents of this host; those of other hosts have their own programs. */
  static void programThere(JobFile job) {
    if (job.shipped() || JavaClass.of(job.spec().worker().command()).isPresent()) {
      return;
    }
    var program = job.spec().worker().command().getFirst();
    if (!Programs.executable(program)) {
      throw UserError.usage(
          "no such program: name="
              + program
              + (program.contains("/") ? "; expected an executable file" : "; looked on the PATH"));
    }
  }

  /** Whoever made room for what was not saved need not make more. */
  static void diskRoomToResume(Path folder) throws IOException {
    space(folder, RESUMED_BYTES_MIN, "free some space and resume the run again");
  }

  static void diskRoom(Path folder) throws IOException {
    space(folder, DISK_BYTES_MIN, "free some space, or use --run-dir on another disk");
  }

  static void noLivingMaster(RunFolder folder) throws IOException {
    var master = RunFiles.read(folder.master(), MasterFile.class);
    if (master.isPresent() && Pids.lives(master.get())) {
      var name = RunsDirectory.nameOf(folder);
      throw UserError.usage(
          "the run has a running master: run="
              + name
              + " pid="
              + master.get().pid()
              + "; stop it with "
              + ShellLine.muster("stop", name));
    }
  }

  /**
   * Also refuses a run whose master is on another host, where neither a pid nor, on some file
   * systems, a lock shows it. If that master has reported recently, waits for its next report.
   */
  static void noMasterOnAnyHost(RunFolder folder) throws IOException, InterruptedException {
    noLivingMaster(folder);
    var master = RunFiles.read(folder.master(), MasterFile.class).filter(MasterFile::elsewhere);
    if (master.isPresent() && Files.notExists(folder.result()) && isReporting(folder)) {
      throw UserError.usage(
          "the run has a running master on another host: run=%s host=%s; stop it there with %s"
              .formatted(
                  RunsDirectory.nameOf(folder),
                  master.get().host(),
                  ShellLine.muster("stop", RunsDirectory.nameOf(folder))));
    }
  }

  private static boolean isReporting(RunFolder folder) throws IOException, InterruptedException {
    long reportedMs = reportedMs(folder);
    long waitMs = Math.min(REPORT_MS, reportedMs + SILENT_MS - System.currentTimeMillis());
    for (long waitedMs = 0; waitedMs < waitMs; waitedMs += POLL_MS) {
      Thread.sleep(POLL_MS);
      if (reportedMs(folder) != reportedMs) {
        return true;
      }
    }
    return false;
  }

  private static long reportedMs(RunFolder folder) {
    try {
      return RunFiles.read(folder.progress(), Progress.class)
          .orElse(Progress.NONE)
          .updatedEpochMillis();
    } catch (IOException damaged) { // must not keep a run from resuming
      return 0;
    }
  }

  private static void dataReadable(Path data) throws IOException {
    if (data == null) {
      return;
    }
    if (!Files.isRegularFile(data) || !Files.isReadable(data)) {
      throw UserError.usage(
          "cannot read the data: file=" + data.toAbsolutePath() + "; it must be a readable file");
    }
    if (Files.size(data) == 0) {
      throw UserError.usage("the data is empty: file=" + data.toAbsolutePath());
    }
  }

  static Path existing(Path folder) {
    var path = folder;
    while (path.getParent() != null && !Files.exists(path)) {
      path = path.getParent();
    }
    return path;
  }

  private static void space(Path folder, long neededBytes, String advice) throws IOException {
    long free = Files.getFileStore(folder).getUsableSpace();
    if (free < neededBytes) {
      throw UserError.failed(
          "not enough space: folder="
              + folder
              + " neededMiB="
              + neededBytes / MIB
              + " freeMiB="
              + free / MIB
              + "; "
              + advice);
    }
  }

  private static void portFree(HostPort at) {
    var address = at.listening();
    try (var socket = new ServerSocket()) {
      socket.bind(address);
    } catch (IOException e) {
      throw UserError.failed(
          "cannot listen: address="
              + at.text()
              + " cause="
              + e.getMessage()
              + "; use another port, 0 for any, or an address of this host: "
              + String.join(", ", OwnAddress.all()));
    }
  }
}
