package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.Recovery;
import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A script that is restarted as a whole resumes from its files in the agents' snapshots. */
@Timeout(Await.TEST_SECONDS)
@Tag("engines")
class SavedFilesTest {
  private static final String ELASTIC = "--elastic --spares 0";
  private static final String PLAIN = "--max-restarts 5";
  private static final String EVERY_FOURTH = " -Dmuster.checkpoint.memory-every=4";
  private static final String TWO_HOSTS = " --nnodes 2 --apart --nproc-per-node 1 --no-node-trials";
  private static final String ENDLESS = "1000000";

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private List<String> line(String flags, String... arguments) {
    muster.environment("PYTHON_EXEC", Libraries.python("pytorch"));
    var words = new ArrayList<>(List.of(flags.split(" ")));
    words.add(FrameworkRuns.SCRIPTS.resolve("saves_files.py").toString());
    words.addAll(List.of(arguments));
    return words;
  }

  private MusterProcess run(String flags, String... arguments) {
    return muster.run(line(flags, arguments).toArray(String[]::new));
  }

  private List<Long> numbers(String file) throws IOException {
    return Files.readAllLines(muster.directory().resolve(file)).stream()
        .map(Long::valueOf)
        .toList();
  }

  private void finish() throws IOException {
    Files.createFile(muster.directory().resolve("finish"));
  }

  private void awaitStarts(MusterProcess run, int starts) {
    run.await(
        "start " + starts,
        () -> Optional.of(numbers("starts.log")).filter(all -> all.size() >= starts));
  }

  private static void assertSucceeds(MusterProcess run) throws IOException {
    assertThat(run.awaitExit()).as(run.output()).isZero();
    assertThat(run.output()).doesNotContain("AssertionError");
    assertThat(run.folder().sharedOfAllHosts()).noneMatch(Files::exists);
  }

  @ParameterizedTest
  @ValueSource(strings = {ELASTIC, PLAIN})
  void givenKillsAlsoInSaves_whenRestarted_thenTheNewestWholeSnapshotCounts(String kind)
      throws IOException {
    var run =
        run(
            kind + EVERY_FOURTH + " --nproc-per-node 2",
            "30",
            "1@step=11",
            "1@save=20",
            "0@save=24");
    assertSucceeds(run);
    assertThat(numbers("starts.log")).containsExactly(0L, 8L, 16L, 20L);
    assertThat(run.awaitResult().steps()).isEqualTo(30);
    if (kind.equals(ELASTIC)) {
      assertThat(run.output()).containsOnlyOnce("resumes from memory");
      assertThat(run.awaitResult().recoveries())
          .extracting(Recovery::stepsRedone)
          .containsExactly(3L, 4L, 4L);
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {ELASTIC, PLAIN})
  void givenStop_whenResumedWithFewerRanks_thenNoStepIsRedone(String kind) throws IOException {
    var run = run(kind + " --nproc-per-node 2", ENDLESS);
    run.awaitStep(50);
    ProcessTable.signal(run.pid(), "TERM");
    run.awaitResult();
    long last = numbers("steps.log").getLast();
    assertThat(run.output()).contains("stopped after step " + last + ", and took a snapshot");

    var root = run.folder().root().toString();
    var export = muster.command(run.folder(), "checkpoints", "export", root, "--to", "exported");
    assertThat(export.awaitExit()).as(export.output()).isZero();
    assertThat(muster.directory().resolve("exported/step.txt")).hasContent("" + last);
    assertThat(muster.directory().resolve("exported/shards/1.bin")).hasSize(800_000);
    assertThat(muster.directory().resolve("exported/empty")).isEmptyFile();

    finish();
    assertSucceeds(muster.command(run.folder(), "run", "--resume", root, "--workers", "1"));
    assertThat(numbers("starts.log")).containsExactly(0L, last);
  }
}
