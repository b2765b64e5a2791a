package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import dev.muster.protocol.run.EventTail;
import dev.muster.protocol.run.GroupFormed;
import dev.muster.protocol.run.RunFolder;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;

/** The archives of runs that earlier releases stored, each with its {@code train.py}. */
record StoredScripts(MusterRuns muster) {
  private static final Pattern RESULT = Pattern.compile("RESULT ([0-9. ]+)");

  record Resumed(String output, List<Long> startSteps) {
    void assertResult(double tolerance, double... expected) {
      assertThat(RESULT.matcher(output).results().map(each -> each.group(1).split(" ")))
          .as(output)
          .isNotEmpty()
          .allSatisfy(words ->
              assertThat(Arrays.stream(words).mapToDouble(Double::parseDouble).toArray())
                  .containsExactly(expected, within(tolerance)));
    }
  }

  Path unpack(String release, String archive) throws Exception {
    var packed = getClass().getResource("/stored/%s/%s.tar.gz".formatted(release, archive));
    var tar =
        new ProcessBuilder("tar", "xzf", Path.of(packed.toURI()).toString())
            .directory(muster.directory().toFile())
            .inheritIO()
            .start();
    assertThat(tar.waitFor()).isZero();
    muster.workIn(muster.directory().resolve(archive));
    muster.environment("PYTHON_EXEC", Libraries.frameworks());
    return muster.directory().resolve(archive);
  }

  Resumed resume(String release, String archive, String name, String... flags) throws Exception {
    unpack(release, archive);
    return run(name, "checkpoints", flags);
  }

  /** Runs the script that was unpacked last to its end. */
  Resumed run(String name, String checkpoints, String... flags) throws Exception {
    // The folder around the run's has a unique name, by which its processes are found.
    var around = new RunFolder(muster.directory().resolve(ProcessTable.unique("stored")));
    var folder = new RunFolder(around.root().resolve(name));
    var words = new ArrayList<>(List.of("run", "--run-dir", folder.root().toString()));
    words.addAll(List.of(flags));
    words.addAll(List.of("--name", name, "--checkpoints", checkpoints));
    words.addAll(List.of("--nproc-per-node", "2", "train.py"));

    return finish(muster.command(around, words.toArray(String[]::new)), folder);
  }

  static Resumed finish(MusterProcess run, RunFolder folder) throws Exception {
    assertThat(run.awaitExit()).as(run.output()).isZero();
    var groups = new EventTail(folder.events()).poll().stream().map(GroupFormed::in);
    return new Resumed(
        run.output(), groups.flatMap(Optional::stream).map(GroupFormed::startStep).toList());
  }
}
