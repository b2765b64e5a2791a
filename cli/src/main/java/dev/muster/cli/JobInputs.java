package dev.muster.cli;

import static java.nio.charset.StandardCharsets.US_ASCII;

import com.fasterxml.jackson.databind.ObjectMapper;
import dev.muster.cli.rendezvous.RendezvousStore;
import dev.muster.cli.torchrun.PythonClient;
import dev.muster.protocol.job.ShellLine;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.wire.Secret;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import picocli.CommandLine.Option;

/**
 * {@code --accept-changes}, and whether the code and the files of a job that has succeeded are
 * still the same. The ranks take the digests and compare them before a resume; see Python's {@code
 * muster._identity} and {@code muster_inputs.py}.
 */
final class JobInputs {
  private static final String FLAG = "restart/accept-changes";
  private static final String LEFT_BY_RANKS = "restart/job-succeeded";
  private static final String STORED = "job/succeeded";
  private static final String PROGRAM = "muster/_before_script/muster_inputs.py";
  private static final int NAMES_SHOWN = 5;

  @Option(
      names = "--accept-changes",
      description =
          "Continue the run although its data, initial weights or program have changed, or although"
              + " it has succeeded with another job. If it stays in the line, each further change"
              + " is refused once.")
  private boolean accepts;

  boolean accepts() {
    return accepts;
  }

  /** Tells the ranks of this start about the flag, and removes an earlier start's digests. */
  void prepare(RunFolder folder) {
    try {
      var flag = folder.root().resolve(FLAG);
      Files.deleteIfExists(flag);
      if (accepts) {
        Files.createDirectories(flag.getParent());
        RunFiles.writeText(flag, "");
      }
      for (var file : leftFiles(folder)) {
        Files.delete(file);
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** Returns the sealed digests that rank 0 has left on this node; empty if it ran elsewhere. */
  static String left(RunFolder folder) throws IOException {
    var lines = new ArrayList<String>();
    for (var file : leftFiles(folder)) {
      lines.add(Files.readString(file, US_ASCII));
    }
    return String.join("\n", lines);
  }

  private static List<Path> leftFiles(RunFolder folder) throws IOException {
    var left = folder.root().resolve(LEFT_BY_RANKS);
    if (!Files.isDirectory(left)) {
      return List.of();
    }
    try (var files = Files.list(left)) {
      return files.sorted().toList();
    }
  }

  /** Copies the digests to the run's storage, where they outlive this node. */
  static void publish(RunFolder folder, RendezvousStore store) throws IOException {
    var left = left(folder);
    if (!left.isEmpty()) {
      store.keep(STORED, left.getBytes(US_ASCII));
    }
  }

  /**
   * Returns the digests that {@link #publish} has stored; empty for a run of an earlier release.
   */
  static String stored(RendezvousStore store) throws IOException {
    return store.kept(STORED).map(bytes -> new String(bytes, US_ASCII)).orElse("");
  }

  /**
   * Returns the names of the files that differ from their digests, in words; nothing if none does.
   *
   * @param secret the run's secret
   */
  static Optional<String> changes(String digests, Secret secret, JobFile job)
      throws IOException, InterruptedException {
    var client = PythonClient.folder(System.getProperty("muster.home"));
    if (digests.isBlank() || client.isEmpty()) {
      return Optional.empty();
    }
    var python = interpreter(job.spec().worker().command());
    var process =
        new ProcessBuilder(python, "-Es", client.get().resolve(PROGRAM).toString())
            .redirectError(Redirect.INHERIT)
            .start();
    try (var input = process.outputWriter(US_ASCII)) {
      input.write(HexFormat.of().formatHex(secret.derive("ranks")) + "\n" + digests);
    }
    var answer = process.inputReader().lines().reduce("", (_, last) -> last);
    if (process.waitFor() != 0) {
      throw UserError.usage(
          "the run has succeeded, but Muster cannot check that its job is still the same: python="
              + python
              + "; its error is above");
    }
    var names = List.of(new ObjectMapper().readValue(answer, String[].class));
    int more = names.size() - NAMES_SHOWN;
    var shown = String.join(", ", names.subList(0, Math.min(names.size(), NAMES_SHOWN)));
    return names.isEmpty()
        ? Optional.empty()
        : Optional.of(more > 0 ? shown + " and " + more + " more" : shown);
  }

  private static String interpreter(List<String> command) {
    return command.stream()
        .limit(1)
        .filter(program -> program.matches("(.*/)?python[0-9.]*"))
        .findFirst()
        .orElseGet(() -> PythonClient.interpreter(System.getenv()));
  }

  /** Returns the {@link #refusal} for a named run. */
  static UserError refusalOfNamed(String run, String changes) {
    return refusal(
        run,
        changes,
        "To continue with the change, add --accept-changes to muster run; to start over, use "
            + ShellLine.muster("checkpoints", "rewind", run, "--to", "0"));
  }

  /** Returns the refusal of a changed job whose run has succeeded. */
  static UserError refusal(String run, String changes, String advice) {
    return UserError.usage(
        "the job has changed since the run %s succeeded, so nothing was started. Changed: %s. %s"
            .formatted(run, changes, advice));
  }
}
