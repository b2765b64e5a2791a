package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.rendezvous.RunPointer;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.state.storage.Catalog;
import dev.muster.state.storage.PosixStorage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A command is killed before each of its renames, links and deletions in turn. */
@Timeout(3 * Await.TEST_SECONDS) // a start waits 10 s for the claim of a killed command
@Tag("recovery")
@Tag("campaigns")
class KilledCommandTest {
  private static final int KILLED = 137;
  private static final int STEPS = 40;
  private static final String JOB = "--spares=0 --no-node-trials -Dmuster.checkpoint.keep-last=4";

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private final String name = ProcessTable.unique("killed");
  private String identity;
  private String digest;
  private List<Long> steps;

  private Path work() {
    return muster.directory().resolve("work");
  }

  private MusterProcess start(String line, String... more) {
    var words = new ArrayList<>(List.of(line.split(" ")));
    words.addAll(List.of(more));
    return muster.command(
        new RunFolder(muster.directory().resolve(name)), words.toArray(String[]::new));
  }

  private MusterProcess run(String flags) {
    return start(
        "run " + flags + " " + JOB,
        SmallModel.flags(1, STEPS, "-Dmuster.worker.settings.wait-ms=100"));
  }

  private static String succeeded(MusterProcess process) {
    assertThat(process.awaitExit()).as(process.output()).isZero();
    return process.output();
  }

  private void shell(String line) throws Exception {
    UserShell.type(muster.directory(), line);
  }

  /** Leaves a run with at least two checkpoints, and one that is set aside. */
  private void train(boolean isNamed) throws Exception {
    muster.workIn(Files.createDirectory(work()));
    muster.environment("LD_PRELOAD", CompiledLibrary.of("kill_at_change", muster.directory()));
    identity = isNamed ? "--name " + name : "--run-dir runs/" + name;
    stopAfterOneStep();
    stopAfterOneStep();
    succeeded(run(identity));
    var result = RunFiles.read(work().resolve("runs/" + name + "/result.json"), Result.class);
    digest = result.orElseThrow().parametersDigest();
    var all = catalog(name).list().stream().map(Catalog.Entry::step).toList();
    assertThat(all).hasSizeGreaterThan(2);
    steps = all.subList(0, all.size() - 1);
    succeeded(start("checkpoints rewind %s --to %d".formatted(name, steps.getLast())));
    shell("cp -a work before");
  }

  private void stopAfterOneStep() throws Exception {
    var run = run(identity);
    run.await("training", () -> Optional.of(run.output()).filter(out -> out.contains("training ")));
    long saved = catalog(name).newestStep();
    run.await("a step", () -> Optional.of(stepNow()).filter(step -> step > saved));
    MarkedLoop.stop(run);
  }

  private long stepNow() throws IOException {
    var home = work().resolve("runs/" + name);
    var pointer = RunPointer.read(home);
    var folder =
        pointer.isEmpty() ? new RunFolder(home) : pointer.get().nodeFolders(home).getFirst();
    return RunFiles.read(folder.progress(), Progress.class).map(Progress::step).orElse(0L);
  }

  private Catalog catalog(String run) {
    return new Catalog(new PosixStorage(work().resolve("runs/" + run + "/checkpoints")));
  }

  private interface Moment {
    void check() throws Exception;
  }

  /** Ends when the command is no longer killed, or has done what the test is about. */
  private void killAtEachMoment(
      Supplier<MusterProcess> command, BooleanSupplier isDone, Moment after) throws Exception {
    for (int moment = 1; ; moment++) {
      shell("rm -rf work; cp -a before work");
      muster.environment("KILL_AT", "" + moment);
      var process = command.get();
      int exitCode = process.awaitExit();
      muster.environment("KILL_AT", "0");
      assertThat(exitCode).as(process.output()).isIn(0, KILLED);
      boolean isLast = exitCode == 0 || isDone.getAsBoolean();
      after.check();
      if (isLast) {
        assertThat(moment).isGreaterThan(2);
        return;
      }
    }
  }

  private void assertResumes(String flags, String run, long... from) throws Exception {
    var output = succeeded(run(flags));
    assertThat(output)
        .containsAnyOf(
            Arrays.stream(from)
                .mapToObj(step -> "resumes from step " + step + " ")
                .toArray(String[]::new));
    assertThat(work().resolve("runs/" + run + "/result.json")).content().contains(digest);
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void givenRewind_whenKilled_thenTheRunResumesFromTheFormerOrTheChosenStep(boolean isNamed)
      throws Exception {
    train(isNamed);
    killAtEachMoment(
        () -> start("checkpoints rewind %s --to %d".formatted(name, steps.getFirst())),
        () -> false,
        () -> assertResumes(identity, name, steps.getFirst(), steps.getLast()));
  }

  @Test
  void givenBranch_whenKilled_thenItsLineBeginsTheRun() throws Exception {
    train(true);
    var branch = name + "-branch";
    var flags = "--name %s --from %s@%d".formatted(branch, name, steps.getFirst());
    killAtEachMoment(
        () -> run(flags),
        () -> Files.exists(work().resolve("runs/" + branch + "/named.json")),
        () -> {
          assertResumes(flags, branch, steps.getFirst());
          shell("diff -r before/runs/%s work/runs/%1$s".formatted(name));
        });
  }

  @ParameterizedTest
  @ValueSource(strings = {"--yes", "--yes --keep-last 1"})
  void givenPruning_whenKilled_thenTheRunResumesFromItsNewestStep(String flags) throws Exception {
    train(true);
    killAtEachMoment(
        () -> start("checkpoints prune " + name + " " + flags),
        () -> false,
        () -> assertResumes(identity, name, steps.getLast()));
  }

  /** Once the last checkpoint is gone, there is nothing to resume. */
  @Test
  void givenRemoval_whenKilled_thenTheRunResumesOrTheCommandCanBeRepeated() throws Exception {
    train(true);
    var line = "checkpoints prune %s --all --yes".formatted(name);
    killAtEachMoment(
        () -> start(line),
        () -> Files.notExists(work().resolve("runs/" + name + "/checkpoints")),
        () -> {
          if (catalog(name).newestStep() > 0) {
            assertResumes(identity, name, steps.getLast());
          }
          succeeded(start(line));
          assertThat(work().resolve("runs/" + name)).doesNotExist();
        });
  }
}
