package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import dev.muster.cli.process.Programs;
import dev.muster.protocol.run.EventTail;
import dev.muster.protocol.run.GroupFormed;
import dev.muster.protocol.run.RunFolder;
import dev.muster.suite.RoutineCases;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * On each release of Lightning, and across an upgrade, a script ends with torchrun's weights and
 * logged losses after a kill, the loss of all ranks, and a stop.
 */
@Timeout(Await.TEST_SECONDS)
@Tag("frameworks")
class LightningConformanceTest {
  private static final String SCRIPT = "lightning_fit.py";
  private static final String FALLS_BACK = "the script does not recover in place";
  private static final int STOP_AT = 22;
  private static final int STEPS = 36;

  /** What the script in {@code named-lightning.tar.gz} prints under torchrun. */
  private static final double[] STORED_RESULT = {
    27, 3, 6.868282, 0.171725, 0.653402, 0.659722, 0.619814, 0.715278, 0.425758, 0.784722
  };

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  @Tag("versions")
  void givenTheOldestLightning_whenKilledAndStopped_thenItEndsAsUnderTorchrun() {
    var runs = new FrameworkRuns(muster, SCRIPT).realTorchrun().libraries("oldest");
    assertResumes(runs, stoppedAfterKillsInPlace(runs));
  }

  @Test
  @Tag("gate")
  @Tag("newest")
  void givenTodaysLightning_whenKilledAndStopped_thenItEndsAsUnderTorchrun() {
    var runs = new FrameworkRuns(muster, SCRIPT).cold();
    assertResumes(runs, stoppedAfterKillsInPlace(runs));
  }

  @Test
  void givenFsdp2_whenKilledAndStopped_thenItEndsAsUnderTorchrun() {
    var runs = new FrameworkRuns(muster, SCRIPT, "fsdp").realTorchrun().withoutSpares();
    assertResumes(runs, stoppedAfterKills(runs));
  }

  /** One snapshot is within an epoch in which the validation loss plateaus, and one after it. */
  @ParameterizedTest
  @RoutineCases(2)
  @ValueSource(strings = {"ddp", "fsdp"})
  void givenBackgroundSaves_whenAllRanksResumeFromMemory_thenTheWeightsAreThoseUnderTorchrun(
      String strategy) {
    var runs = new FrameworkRuns(muster, SCRIPT, strategy).restartedAsWhole().withoutSpares();
    runs.flags("--background-saves", "-Dmuster.checkpoint.memory-every=3");

    var run = runs.elastic("*@step=14", "*@step=20");

    runs.assertSucceeded(run, 4);
    assertThat(run.output()).contains("the snapshot of step 12", "the snapshot of step 18");
    assertThat(weightsAndLosses(runs.results()))
        .hasSize(2)
        .isEqualTo(weightsAndLosses(runs.underTorchrun()));
  }

  /** The rest of a result names the logger's folder, which is a new one after each restart. */
  private static List<String> weightsAndLosses(Map<String, String> results) {
    return results.values().stream().map(result -> result.split(",")[0]).toList();
  }

  /** PyTorch stays the same, so that the results are equal bit for bit. */
  @Test
  @Tag("versions")
  void givenPytorchLightning_whenUpgradedDuringTheStop_thenItEndsAsUnderTorchrun()
      throws IOException {
    var source = Files.readString(FrameworkRuns.SCRIPTS.resolve(SCRIPT));
    var script = muster.directory().resolve(SCRIPT);
    Files.writeString(script, source.replace("lightning.pytorch", "pytorch_lightning"));
    var runs = withSitePackages(new FrameworkRuns(muster, script.toString()));
    var packages = List.of("pytorch_lightning", "lightning_fabric");
    for (var name : packages) {
      Files.createSymbolicLink(
          sitePackages().resolve(name), installed(Libraries.python("oldest"), name));
    }
    var stopped = stoppedAfterKillsInPlace(runs);
    for (var name : packages) {
      Files.delete(sitePackages().resolve(name));
    }

    assertResumes(runs, stopped);

    assertThat(runs.lines("versions.log").stream().distinct())
        .hasSize(2)
        .first()
        .asString()
        .startsWith("pytorch_lightning 2.5.");
  }

  @Test
  void givenRenamedPrivateMethod_whenKilled_thenOneLineSaysSoAndItEndsAsUnderTorchrun()
      throws IOException {
    var runs = withSitePackages(new FrameworkRuns(muster, "lightning_resumes.py").withoutSpares());
    copyRenaming(installed(Libraries.frameworks(), "lightning"), "_fit_impl", "_run_fit");

    var run = runs.elastic("1@step=16");

    runs.assertSameAsTorchrun(run);
    runs.assertSucceeded(run, 1);
    assertThat(run.output().lines().filter(line -> line.contains("_fit_impl")))
        .singleElement()
        .asString()
        .contains(FALLS_BACK, "has no Trainer._fit_impl");
    assertThat(run.output()).contains("training resumes after step 14", "skipped the 4 batches");
  }

  /** The stored run was stopped under Lightning 2.6.6, and only its checkpoint is left. */
  @Test
  @Tag("gate")
  void givenCheckpointOfAnEarlierRelease_whenTheLineIsRepeated_thenItEndsAsUnderTorchrun()
      throws Exception {
    var archive = getClass().getResource("/stored/29a0adb9/named-lightning.tar.gz");
    var tar =
        new ProcessBuilder("tar", "xzf", Path.of(archive.toURI()).toString())
            .directory(muster.directory().toFile())
            .inheritIO()
            .start();
    assertThat(tar.waitFor()).isZero();
    muster.workIn(muster.directory().resolve("named-lightning"));
    muster.environment("PYTHON_EXEC", Libraries.frameworks());

    // The folder around the run's has a unique name, by which its processes are found.
    var around = new RunFolder(muster.directory().resolve(ProcessTable.unique("stored")));
    var folder = new RunFolder(around.root().resolve("classifier"));
    var words = new ArrayList<>(List.of("run", "--run-dir", folder.root().toString()));
    words.addAll(List.of("--name classifier --checkpoints checkpoints --spares 0".split(" ")));
    words.addAll(List.of("--elastic --nproc-per-node 2 train.py".split(" ")));

    // The archive lacks the folder .muster, so nothing shows who has written the checkpoint.
    var refused = muster.command(around, words.toArray(String[]::new));
    assertThat(refused.awaitExit()).as(refused.output()).isEqualTo(93);
    assertThat(refused.output()).contains("muster checkpoints sign");
    var signing = muster.command(around, "checkpoints", "sign", "checkpoints", "--yes");
    assertThat(signing.awaitExit()).as(signing.output()).isZero();

    var run = muster.command(around, words.toArray(String[]::new));

    assertThat(run.awaitExit()).as(run.output()).isZero();
    assertThat(new EventTail(folder.events()).poll())
        .flatExtracting(event -> GroupFormed.in(event).stream().toList())
        .extracting(GroupFormed::startStep)
        .containsOnly(12L);
    var printed = run.output().split("RESULT ")[1].lines().findFirst().orElseThrow();
    assertThat(Arrays.stream(printed.split(" ")).mapToDouble(Double::parseDouble).toArray())
        .containsExactly(STORED_RESULT, within(1e-4));
  }

  private MusterProcess stoppedAfterKillsInPlace(FrameworkRuns runs) {
    var run = stoppedAfterKills(runs);
    assertThat(runs.processesOf(0)).as("rank 0 outlives the kill of rank 1").hasSize(2);
    assertThat(startSteps(run).get(1)).as("the step after the kill").isBetween(3L, 4L);
    return run;
  }

  private MusterProcess stoppedAfterKills(FrameworkRuns runs) {
    muster.environment("STOP_AT", "" + STOP_AT);
    var run = runs.flags("-Dmuster.checkpoint.memory-every=3").elastic("1@step=4", "*@step=14");
    var waiting = muster.directory().resolve("awaits-stop");
    run.await("the step of the stop", () -> Optional.of(waiting).filter(Files::exists));
    ProcessTable.signal(run.pid(), "TERM");

    assertThat(run.awaitExit()).as(run.output()).isEqualTo(143);
    assertThat(run.awaitResult().checkpointStep()).isBetween(STOP_AT - 1L, STEPS - 1L);
    assertThat(startSteps(run).getLast()).as("the snapshot's step").isBetween(3L, 14L);
    assertThat(run.output()).doesNotContain(FALLS_BACK, "Traceback");
    return run;
  }

  private void assertResumes(FrameworkRuns runs, MusterProcess stopped) {
    final long saved = stopped.awaitResult().checkpointStep();
    muster.environment("STOP_AT", "");

    var run = muster.command(stopped.folder(), "run", "--resume", "" + stopped.folder().root());

    assertThat(runs.assertSameAsTorchrun(run).steps()).isEqualTo(STEPS);
    runs.assertSucceeded(run, 3);
    assertThat(startSteps(run)).last().isEqualTo(saved);
    assertThat(run.output()).doesNotContain(FALLS_BACK, "Traceback");
  }

  private static List<Long> startSteps(MusterProcess run) {
    return run.events().stream()
        .flatMap(event -> GroupFormed.in(event).stream())
        .map(GroupFormed::startStep)
        .toList();
  }

  /** Packages in this folder take the place of the installed ones. */
  private Path sitePackages() throws IOException {
    return Files.createDirectories(muster.directory().resolve("site-packages"));
  }

  private FrameworkRuns withSitePackages(FrameworkRuns runs) throws IOException {
    return runs.realTorchrun()
        .environment("PYTHONPATH", sitePackages() + File.pathSeparator + FrameworkRuns.SCRIPTS);
  }

  private static Path installed(String python, String name) {
    var where = "import importlib.util as u; print(u.find_spec('" + name + "').origin)";
    var found = Programs.output(List.of(python, "-c", where), Await.LONG);
    return Path.of(found.orElseThrow().strip()).getParent();
  }

  /** Files without the name become links, which keeps their compiled code valid. */
  private void copyRenaming(Path original, String name, String renamed) throws IOException {
    try (var files = Files.walk(original)) {
      for (var file : files.filter(Files::isRegularFile).toList()) {
        var copy = sitePackages().resolve(original.getParent().relativize(file));
        Files.createDirectories(copy.getParent());
        var source = file.toString().endsWith(".py") ? Files.readString(file) : "";
        if (source.contains(name)) {
          Files.writeString(copy, source.replaceAll("\\b" + name + "\\b", renamed));
        } else {
          Files.createSymbolicLink(copy, file);
        }
      }
    }
  }
}
