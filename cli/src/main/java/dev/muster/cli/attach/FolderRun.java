package dev.muster.cli.attach;

import dev.muster.cli.RecentChanges;
import dev.muster.cli.UserError;
import dev.muster.cli.console.Figures;
import dev.muster.cli.console.RunsTable;
import dev.muster.cli.console.Summary;
import dev.muster.cli.process.Pids;
import dev.muster.cli.process.RunsDirectory;
import dev.muster.master.console.ConsoleAddress;
import dev.muster.master.console.RemoteConsole;
import dev.muster.protocol.job.ShellLine;
import dev.muster.protocol.run.ConsoleFile;
import dev.muster.protocol.run.MasterFile;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.net.ConnectException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/** A run known by its folder. On a shared file system, its master may be on another host. */
public record FolderRun(RunFolder files) implements FoundRun {
  @Override
  public String name() {
    return RunsDirectory.nameOf(files);
  }

  @Override
  public Optional<Result> result() throws IOException {
    return RunFiles.read(files.result(), Result.class);
  }

  @Override
  public List<String> summary(Result result, boolean managed) {
    var folder = files.root().toString();
    var lines = Summary.lines(result, result.exitCode(), folder, managed);
    return RecentChanges.addTo(lines, result, folder);
  }

  @Override
  public Optional<RunFolder> folder() {
    return Optional.of(files);
  }

  @Override
  public Optional<Path> logs(String worker) {
    return Optional.of(files.logs().resolve(worker.replace('/', '-'))).filter(Files::isDirectory);
  }

  @Override
  public RunsTable.Row row(long startedMs) throws IOException {
    var last = progress();
    String state;
    try {
      boolean lives = localMaster().isPresent() || console().isPresent();
      state = lives ? FoundRun.word(last.state(), last.inDoubt()) : "master gone";
    } catch (UserError unreachable) {
      state = "elsewhere";
    }
    return new RunsTable.Row(name(), startedMs, state, last.step(), last.steps());
  }

  @Override
  public Optional<MasterFile> localMaster() throws IOException {
    return master().filter(Pids::lives);
  }

  private Optional<MasterFile> master() throws IOException {
    return RunFiles.read(files.master(), MasterFile.class);
  }

  @Override
  public Optional<ConsoleAddress> console() throws IOException {
    if (localMaster().isPresent()) {
      return RunFiles.read(files.console(), ConsoleFile.class).map(ConsoleAddress::local);
    }
    if (result().isPresent() || master().filter(MasterFile::elsewhere).isEmpty()) {
      return Optional.empty();
    }
    String address;
    try {
      address = Files.readString(files.remoteConsole()).strip();
    } catch (NoSuchFileException onLoopback) {
      throw unreachable("it accepts no connections from other hosts");
    }
    var console = ConsoleAddress.remote(address, RemoteConsole.authority(files));
    try {
      console.send("/health/live", null);
      return Optional.of(console);
    } catch (IOException e) {
      if (e instanceof ConnectException && String.valueOf(e.getMessage()).contains("refused")) {
        return Optional.empty(); // its host lives, and nothing listens there
      }
      throw unreachable(address + " does not answer (" + e.getMessage() + ")");
    }
  }

  private UserError unreachable(String why) throws IOException {
    var last = progress();
    return UserError.failed(
        ("cannot reach the master, which was started on another host or before a reboot: run=%s;"
                + " %s; use this command on its host, or if the run is gone, %s\nits last report,"
                + " %s ago: %s at step %d with %d of %d workers")
            .formatted(
                name(),
                why,
                ShellLine.muster("run", "--resume", name()),
                Figures.duration(
                    Math.max(0, System.currentTimeMillis() - reportedMillis(last)) / 1e3),
                last.state().word(),
                last.step(),
                last.workers(),
                last.workersWanted()));
  }

  private long reportedMillis(Progress last) {
    return Math.max(last.updatedEpochMillis(), files.master().toFile().lastModified());
  }

  private Progress progress() throws IOException {
    return RunFiles.read(files.progress(), Progress.class).orElse(Progress.NONE);
  }

  @Override
  public String whyNoMaster() throws IOException {
    if (master().isEmpty() || localMaster().isPresent()) {
      return "the run has no master yet: run=%s; try again in a moment, or read %s if this persists"
          .formatted(name(), files.masterLog());
    }
    return "the master is gone without a result: run=%s lastStep=%d; resume with %s"
        .formatted(name(), progress().step(), ShellLine.muster("run", "--resume", name()));
  }
}
