package dev.muster.cli;

import dev.muster.cli.check.PlannedJob;
import dev.muster.cli.check.PlannedJob.Requirement;
import dev.muster.state.storage.Storages;
import java.io.IOException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** The checks that {@code muster run} makes as it starts, in a form that starts nothing. */
final class RunRequirements {
  private RunRequirements() {}

  static PlannedJob ofNamed(NamedRun run, Path data) {
    var job = run.job();
    var setting = run.setting();
    var place = Storages.absolute(job.spec().checkpoint().folder());
    PlannedJob.Probe start =
        () -> {
          var address = setting.address(setting.admitsOthers());
          var listen = new HostPort(address.getHostAddress(), setting.port());
          Preflight.checkNode(run.home().resolve("nodes"), listen, job, data);
          return starts(run.home(), listen);
        };
    boolean several = setting.expected().several();
    return new PlannedJob(
        job.spec(),
        ranksOfNode(job),
        several,
        List.of(
            new Requirement("start", start),
            new Requirement("storage", () -> fences(place, several)),
            new Requirement("run", run::inspect)));
  }

  /** Returns the checks for an unnamed run whose master is on this node. */
  static PlannedJob ofFirstNode(
      JobFile job, Path root, HostPort listen, Path data, boolean several) {
    PlannedJob.Probe start =
        () -> {
          Preflight.check(root, listen, job, data);
          Preflight.programThere(job);
          return starts(root, listen);
        };
    int ranks = several ? ranksOfNode(job) : job.spec().workers();
    return new PlannedJob(job.spec(), ranks, several, List.of(new Requirement("start", start)));
  }

  /** Returns the checks for a node that joins or resumes an unnamed run, and creates nothing. */
  static PlannedJob ofExistingRun(JobFile job, boolean several) {
    PlannedJob.Probe start =
        () -> {
          Preflight.programThere(job);
          return "the program is installed; the run that it joins or resumes is not checked";
        };
    return new PlannedJob(
        job.spec(), ranksOfNode(job), several, List.of(new Requirement("start", start)));
  }

  private static int ranksOfNode(JobFile job) {
    int ranks = job.settings().ranksPerAgent();
    return ranks > 0
        ? ranks
        : Math.ceilDiv(job.spec().workers(), Math.max(1, job.settings().agents()));
  }

  private static String starts(Path folder, HostPort listen) {
    return "can write to %s and listen at %s"
        .formatted(folder, listen.port() == 0 ? listen.host() : listen.text());
  }

  /** One node cannot tell whether other nodes see a folder: its own disk may be exported. */
  private static String fences(String place, boolean several) throws IOException {
    try {
      Storages.smallFiles(place).requireFencing();
    } catch (FileSystemException e) {
      throw UserError.failed(
          "cannot write to %s (%s); grant access, or choose other --checkpoints"
              .formatted(place, e));
    }
    var text = place + " is writable and can fence";
    return several && !Storages.remote(place)
        ? "%s; all nodes must mount this %s folder"
            .formatted(text, Files.getFileStore(Preflight.existing(Path.of(place))).type())
        : text;
  }
}
