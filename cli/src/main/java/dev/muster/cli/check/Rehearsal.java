package dev.muster.cli.check;

import dev.muster.cli.check.RehearsalPlan.Next;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Runs the user's script, and kills its ranks where the {@link RehearsalPlan} says. */
final class Rehearsal {
  // As in python/muster/_rehearsal/recorder.py.
  private static final String FOLDER_VARIABLE = "MUSTER_REHEARSAL";
  private static final int SNAPSHOT_EVERY = 5;

  /** The whole rehearsal should take at most this multiple of the time to the first cut. */
  private static final int TIME_BUDGET_IN_STARTS = 3;

  /** A run that takes longer to its next cut than both of these limits is stalled. */
  private static final Duration PATIENCE = Duration.ofMinutes(5);

  private static final int PATIENCE_STARTS = 10;

  private static final Duration POLL = Duration.ofMillis(20);
  private static final Pattern CAUSE_FROM_MUSTER =
      Pattern.compile("(?:muster: |^[0-9:.]{12}  )(.*(?:because|would fail|has restored).*)");
  private static final Pattern IN_TRACEBACK =
      Pattern.compile(
          "File \"(?![^\"]*(?:-packages|/muster|/python3[.0-9]*)/)([^\"<]+)\", line (\\d+)");

  private final ScratchRun scratch;
  private final Path cuts;
  private final Path output;
  private final RehearsalPlan plan = new RehearsalPlan();

  private Rehearsal(ScratchRun scratch) throws IOException {
    this.scratch = scratch;
    this.cuts = Files.createDirectory(scratch.root().resolve("cuts"));
    this.output = scratch.root().resolve("output");
  }

  /**
   * Rehearses a resume, and returns what the run has printed.
   *
   * @param words the flags of {@code muster run} that concern one node, and the script
   */
  static String run(List<String> words, JobPython python, Consumer<Finding> findings)
      throws IOException, InterruptedException {
    try (var scratch = ScratchRun.create();
        var overlay = new Overlay(scratch.root())) {
      var rehearsal = new Rehearsal(scratch);
      var command = rehearsal.command(words, python);
      boolean hasOverlay = overlay.works();
      var files = new UserFiles(scratch.root(), python, hasOverlay);
      if (hasOverlay) {
        command.command(overlay.around(command.command()));
      }
      var process = command.start();
      var interrupted = new Thread(() -> abandon(process, files, scratch, overlay));
      Runtime.getRuntime().addShutdownHook(interrupted);
      try {
        findings.accept(rehearsal.explained(rehearsal.direct(process)));
      } finally {
        kill(process);
        findings.accept(files.putBack());
        Runtime.getRuntime().removeShutdownHook(interrupted);
      }
      return rehearsal.printed();
    }
  }

  private ProcessBuilder command(List<String> words, JobPython python) {
    var own =
        Stream.of(
            "--checkpoints=" + scratch.root().resolve("checkpoints"),
            "--no-node-trials",
            "-Dmuster.worker.environment.%s=%s".formatted(FOLDER_VARIABLE, cuts),
            "-Dmuster.worker.environment.WANDB_MODE=disabled",
            "-Dmuster.checkpoint.memory-every=" + SNAPSHOT_EVERY);
    var builder = scratch.command(Stream.concat(own, words.stream()).toList(), python);

    return builder.redirectErrorStream(true).redirectOutput(output.toFile());
  }

  private Finding direct(Process process) throws IOException, InterruptedException {
    process.getOutputStream().close();
    long beganNs = System.nanoTime();
    long startNs = 0;
    long stretchBeganNs = 0;
    long cutNs = 0;
    while (!process.waitFor(POLL)) {
      var waiting = takeCut();
      long nowNs = System.nanoTime() - beganNs;
      if (waiting.isEmpty()) {
        if (startNs > 0
            && nowNs - cutNs > Math.max(PATIENCE.toNanos(), PATIENCE_STARTS * startNs)) {
          return plan.failed(
              "it has not made 15 steps in %s s"
                  .formatted(Duration.ofNanos(nowNs - cutNs).toSeconds()));
        }
        continue;
      }
      var cut = waiting.get();
      cutNs = nowNs;
      if (startNs == 0) {
        startNs = nowNs;
        stretchBeganNs = nowNs;
      }
      switch (plan.at(cut, nowNs + (nowNs - stretchBeganNs) < TIME_BUDGET_IN_STARTS * startNs)) {
        case Next.End(var verdict) -> {
          return verdict;
        }
        case Next.Kill _ ->
            cut.ranks()
                .forEach(
                    rank -> ProcessHandle.of(rank.pid()).ifPresent(ProcessHandle::destroyForcibly));
        case Next.TrainOn _ -> {
          stretchBeganNs = nowNs;
          Files.createFile(cuts.resolve("go-%s-%s".formatted(cut.generation(), cut.step())));
        }
      }
    }
    var reason = RunFiles.read(scratch.folder().result(), Result.class).map(Result::reason);
    var lastLine = printed().strip().lines().reduce("", (_, line) -> line);
    return process.exitValue() == 0 ? plan.atEnd() : plan.failed(reason.orElse(lastLine) + place());
  }

  /** Returns a cut at which all ranks wait. Each cut is returned only once. */
  private Optional<Cut> takeCut() throws IOException {
    List<Path> files;
    try (var listed = Files.list(cuts)) {
      files = listed.filter(file -> file.toString().endsWith(".json")).toList();
    }
    var byCut =
        files.stream()
            .collect(
                Collectors.groupingBy(file -> file.toString().replaceFirst("-\\d+\\.json$", "")));
    for (var ofCut : byCut.values()) {
      var ranks = new ArrayList<Cut.Rank>();
      for (var file : ofCut) {
        RunFiles.read(file, Cut.Rank.class).ifPresent(ranks::add);
      }
      if (!ranks.isEmpty() && ranks.size() == ranks.getFirst().worldSize()) {
        for (var file : ofCut) {
          Files.delete(file);
        }
        ranks.sort(Comparator.comparingInt(Cut.Rank::rank));
        return Optional.of(new Cut(ranks.getFirst().generation(), ranks.getFirst().step(), ranks));
      }
    }
    return Optional.empty();
  }

  /** Returns the script's innermost line in the last traceback. */
  private String place() throws IOException {
    return IN_TRACEBACK
        .matcher(printed())
        .results()
        .reduce((_, last) -> last)
        .map(found -> " (at %s:%s)".formatted(found.group(1), found.group(2)))
        .orElse("");
  }

  /** Adds the causes that Muster has named during the run. */
  private Finding explained(Finding verdict) throws IOException {
    var causes =
        printed()
            .lines()
            .flatMap(line -> CAUSE_FROM_MUSTER.matcher(line).results().map(found -> found.group(1)))
            .filter(cause -> !verdict.detail().contains(cause))
            .distinct()
            .limit(2)
            .collect(Collectors.joining("; "));
    return verdict.verdict() != Finding.Verdict.FAIL || causes.isEmpty()
        ? verdict
        : Finding.fail(verdict.subject(), verdict.detail() + ". The run has said: " + causes);
  }

  private String printed() throws IOException {
    return new String(Files.readAllBytes(output), StandardCharsets.UTF_8);
  }

  /** A stop would first write a checkpoint of the whole model. */
  private static void kill(Process process) {
    var all = Stream.concat(Stream.of(process.toHandle()), process.descendants()).toList();
    all.forEach(ProcessHandle::destroyForcibly);
    process.onExit().join();
  }

  private static void abandon(
      Process process, UserFiles files, ScratchRun scratch, Overlay overlay) {
    kill(process);
    var writes = files.putBack();
    try (scratch;
        overlay) {
      System.err.println("muster: the rehearsal is interrupted; " + writes.detail());
    } catch (IOException e) {
      System.err.println("muster: cannot remove " + scratch.root() + ": " + e);
    }
  }
}
