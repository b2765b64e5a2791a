package dev.muster.cli.process;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static java.nio.charset.StandardCharsets.UTF_8;

import dev.muster.cli.FilePrivacy;
import dev.muster.cli.UserError;
import dev.muster.cli.rendezvous.RendezvousStore;
import dev.muster.cli.rendezvous.RunPointer;
import dev.muster.cli.rendezvous.RunRecord;
import dev.muster.master.wiring.SignedRevision;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.job.JobSpecReader;
import dev.muster.protocol.job.Settings;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunJson;
import dev.muster.protocol.run.StoredJob;
import dev.muster.protocol.tls.Admissions;
import dev.muster.protocol.tls.Token;
import dev.muster.state.storage.Storages;
import dev.muster.worker.host.DeletedRun;
import dev.muster.worker.host.Rewind;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import java.util.UUID;

/**
 * The run folder of one node of a named run. Everything that a master or an agent needs in it
 * follows from the token and the run's record, so a node may come with an empty disk.
 *
 * @param home {@code runs/NAME}, where users look for the run
 * @param job the job as this node's line describes it
 */
public record NodeFolder(Path home, RunFolder folder, NodeId node, Settings job, Token token) {
  private static final String BEGAN = "began";

  /** Creates the folder, or deletes the stale files of an earlier process of this node. */
  void prepare(RunRecord record) throws IOException {
    if (!Files.exists(folder.runId())
        || FilePrivacy.here().tampering(folder.root()).isPresent()
        || !Files.readString(folder.runId()).equals(record.id())) {
      setAside();
    }
    for (var stale :
        List.of(
            folder.resized(),
            folder.master(),
            folder.seatStatus(),
            folder.progress(),
            folder.result(),
            folder.report(),
            folder.outcome(node),
            home.resolve(folder.result().getFileName()))) {
      Files.deleteIfExists(stale);
    }
    write(record);
  }

  /** Writes the files that an agent and a master read. The token may differ from the last one. */
  void write(RunRecord record) throws IOException {
    RunFolder.complete(folder.root());
    RunFiles.writeText(folder.runId(), record.id());
    requirePrivate();
    for (var derived : List.of(folder.secret(), folder.authority(), folder.tokens())) {
      Files.deleteIfExists(derived);
    }
    token.secretOfRun().orElseThrow().write(folder.secret());
    Admissions.open(folder, token);
    writeJob(JobSpecReader.render(job), job.job().workers(), record);
  }

  /**
   * Tells the ranks whether the run is resumed or rewound, and {@code --resume-args} when it began.
   * By that time, a node that joins later knows which of the script's checkpoints are the run's
   * own. Also writes the note for {@link RendezvousStore#recall}.
   */
  void noteBeginning(RunRecord record, RendezvousStore store) throws IOException {
    RunFiles.writeText(new RunFolder(home).signed(), store.place());
    boolean resumed = record.round().number() > 1;
    boolean hasArguments = job.job().worker().environment().containsKey("MUSTER_RESUME_ARGS");
    long began = hasArguments ? began(resumed, store) : 0;
    var notes = Files.createDirectories(folder.root().resolve("restart"));
    RunFiles.writeText(
        notes.resolve("named-run.json"),
        "{\"beganEpochMillis\": %s, \"resumed\": %s}".formatted(began, resumed));
    var rewound = store.kept(Rewind.DONE);
    if (rewound.isPresent()) {
      var step = new String(rewound.get(), US_ASCII);
      RunFiles.writeText(folder.root().resolve(FolderRewind.NOTE), step);
    }
  }

  private static long began(boolean resumed, RendezvousStore store) throws IOException {
    if (!resumed && store.kept(BEGAN).isEmpty()) {
      store.keep(BEGAN, Long.toString(System.currentTimeMillis()).getBytes(US_ASCII));
    }
    var kept = store.kept(BEGAN).map(bytes -> new String(bytes, US_ASCII));
    return kept.filter(text -> text.matches("[0-9]{1,18}")).map(Long::valueOf).orElse(0L);
  }

  /** Returns how many nodes the job has room for. */
  int nodes() {
    return job.agents();
  }

  /** The run's keys must not be written to a mount that gives all files the same open mode. */
  private void requirePrivate() throws IOException {
    var exposure = FilePrivacy.here().exposure(folder.runId());
    if (exposure.isPresent()) {
      throw UserError.usage(
          "this node cannot keep the run's keys in its run folder, because "
              + exposure.get()
              + "; set --run-dir to a folder on a local disk");
    }
  }

  /**
   * The snapshots of an earlier run of this name, or of another user, must not be taken for this
   * run's state.
   */
  private void setAside() throws IOException {
    DeletedRun.removeSharedMemory(folder);
    if (Files.exists(folder.root())) {
      var name = folder.root().getFileName() + RunPointer.FORMER + UUID.randomUUID();
      Files.move(folder.root(), folder.root().resolveSibling(name));
    }
    RunFolder.create(folder.root());
  }

  /** Prepares the folder for a master that has just taken a seat. */
  void takeSeat(RunRecord record) throws IOException {
    Files.deleteIfExists(folder.journalOfRound(record.round().number()));
    Files.deleteIfExists(folder.result());
    Files.deleteIfExists(folder.remoteConsole());
    RunFiles.writeText(folder.runId(), record.id());
    Storages.smallFiles(folder.root().toString())
        .write(SignedRevision.FILE, RunJson.bytes(record.revision()));
    writeJob(record.attempt().configuration(), record.attempt().workers(), record);
  }

  /** An elastic script keeps the global batch of the run's first world size. */
  private void writeJob(String text, int workers, RunRecord record) throws IOException {
    var worker = job.job().worker();
    boolean resized =
        worker.ownGroups()
            && workers != record.firstWorkers()
            && !worker.environment().containsKey(StoredJob.FIRST_WORLD_SIZE);
    var first =
        "\nmuster.worker.environment.%s = \"%d\"\n"
            .formatted(StoredJob.FIRST_WORLD_SIZE, record.firstWorkers());
    RunFiles.writeText(folder.job(), resized ? text + first : text);
  }

  /** Returns the file with this node's own command and number of ranks. */
  Path line() {
    return folder.agents().resolve(node + ".line");
  }

  /** Copies the run's result, events and report to where they outlive this node. */
  void publish(Result result, RendezvousStore store) throws IOException {
    RunFiles.write(folder.result(), result);
    var files = List.of(folder.result(), folder.events(), folder.report());
    for (var file : files.stream().filter(Files::exists).toList()) {
      Files.copy(file, home.resolve(file.getFileName()), StandardCopyOption.REPLACE_EXISTING);
      var name = file.getFileName().toString();
      var text = new String(Files.readAllBytes(file), UTF_8);
      store.keep(name, PublishedFiles.withoutArguments(name, text).getBytes(UTF_8));
    }
  }
}
