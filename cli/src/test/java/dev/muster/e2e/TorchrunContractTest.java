package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.muster.worker.link.FreePort;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/**
 * The same scripts under the torchrun of this machine and under Muster, there twice: the second
 * time ranks are forked from a parent that has imported what the first ones did. Each script starts
 * Python eight times or more.
 */
@Timeout(Await.TEST_SECONDS)
@Tag("scripts")
@Tag("gate")
class TorchrunContractTest {
  private static final int RANKS = Torch.RANKS;

  /** Chosen anew by either, or of either alone. */
  private static final List<String> OWN =
      List.of(
          "MASTER_PORT",
          "TORCHELASTIC_RUN_ID",
          "TORCHELASTIC_ERROR_FILE",
          "TORCHELASTIC_USE_AGENT_STORE");

  private static final List<String> WAYS = List.of("started", "forked");

  @RegisterExtension final MusterRuns muster = new MusterRuns().startsCold();

  private Torch.Ended torchrun(List<String> words) throws Exception {
    return Torch.run(muster.directory(), FreePort.pick(), words);
  }

  /**
   * @param way {@code WAYS} in turn: the first start teaches the parent
   */
  private Torch.Ended ours(String way, List<String> words) throws IOException {
    muster.environment("PYTHON_EXEC", Torch.quickest());
    var logs = muster.directory().resolve("logs");
    var flags =
        new ArrayList<>(List.of("--nproc_per_node", "" + RANKS, "-r", "3", "--max_restarts", "0"));
    flags.addAll(List.of("--log_dir", logs.toString(), "--shutdown-timeout", "1"));
    flags.add("-Dmuster.worker.settings.preload=true");
    flags.addAll(words);
    Folders.delete(logs);
    var run = muster.run(flags.toArray(String[]::new));
    var ended = Torch.Ended.of(run.awaitExit(), logs);
    if (way.equals("forked") && ended.exitCode() == 0) { // else rank 0 may have learnt nothing
      assertThat(run.folder().agents().resolve("n0.preload")).as("of a parent").exists();
    }
    return ended;
  }

  /** Exit code, standard output of each rank and the files that are left. */
  private void same(String script, String... arguments) throws Exception {
    var words = new ArrayList<>(List.of(Torch.script(script).toString()));
    words.addAll(List.of(arguments));
    var theirs = torchrun(words);
    for (var way : WAYS) {
      var ours = ours(way, words);
      var of = " of " + script + ", " + way;
      assertThat(ours.exitCode()).as("exit code" + of).isEqualTo(theirs.exitCode());
      assertThat(ours.logs().keySet()).as("files" + of).isEqualTo(theirs.logs().keySet());
      for (int rank = 0; rank < RANKS; rank++) {
        assertThat(ours.text(rank, "stdout.log"))
            .as("output of rank " + rank + of)
            .isEqualTo(theirs.text(rank, "stdout.log"));
      }
    }
  }

  @Test
  void givenAnyScript_whenRun_thenSameEnvironmentArgumentsAndRanks() throws Exception {
    for (var how : List.of("script", "module")) {
      var theirs = Files.createDirectories(muster.directory().resolve(how + "-theirs"));
      assertThat(torchrun(environment(how, theirs)).exitCode()).isZero();
      Folders.delete(muster.directory().resolve("torchrun-logs"));
      for (var way : WAYS) {
        var ours = Files.createDirectories(muster.directory().resolve(how + "-" + way));
        assertThat(ours(way, environment(how, ours)).exitCode()).as(way).isZero();
        for (int rank = 0; rank < RANKS; rank++) {
          assertSame(read(theirs, rank), read(ours, rank));
        }
      }
    }
  }

  private List<String> environment(String how, Path out) throws IOException {
    var words = new ArrayList<String>();
    if (how.equals("module")) {
      var pkg = muster.directory().resolve("pkg"); // found from the working directory
      Files.createDirectories(pkg);
      Files.writeString(pkg.resolve("__init__.py"), "");
      Files.writeString(pkg.resolve("module.py"), Files.readString(Torch.script("environment.py")));
      words.addAll(List.of("-m", "pkg.module"));
    } else {
      words.add(Torch.script("environment.py").toString());
    }
    words.addAll(List.of("--out", out.toString(), "--lr", "0.5", "a b", "--", "-x"));
    return words;
  }

  private static JsonNode read(Path folder, int rank) throws IOException {
    return new ObjectMapper().readTree(Files.readAllBytes(folder.resolve(rank + ".json")));
  }

  private static void assertSame(JsonNode theirs, JsonNode ours) {
    for (var field : List.of("lr", "files", "cwd")) {
      assertThat(ours.get(field)).as(field).isEqualTo(theirs.get(field));
    }
    var set = added(theirs);
    var also = added(ours);
    assertThat(also.keySet()).as("all that torchrun sets").containsAll(set.keySet());
    set.forEach((name, value) -> {
      if (!OWN.contains(name)) {
        assertThat(also).containsEntry(name, value);
      }
    });
    assertThat(also.get("TORCHELASTIC_ERROR_FILE")).endsWith("/error.json");
  }

  /** What the launcher added to this environment. */
  private static Map<String, String> added(JsonNode told) {
    var added = new TreeMap<String, String>();
    told.get("environment")
        .properties()
        .forEach(variable -> {
          if (!variable.getValue().asText().equals(System.getenv(variable.getKey()))) {
            added.put(variable.getKey(), variable.getValue().asText());
          }
        });
    return added;
  }

  @Test
  void givenAScriptThatTrainsAndPrintsMuch_whenRun_thenSameOutputAndExitCode() throws Exception {
    same("trains.py");
  }

  @Test
  void givenAScriptThatFails_whenRun_thenSameExitCodeAndErrorFile() throws Exception {
    same("recorded.py");
    forget();
    same("exits.py");
  }

  @Test
  void givenAScriptThatIgnoresSigterm_whenARankFails_thenNothingOfItIsLeft() throws Exception {
    for (var way : WAYS) {
      var out = Files.createDirectories(muster.directory().resolve("pids-" + way));
      var ended = ours(way, List.of(Torch.script("stubborn.py").toString(), out.toString()));
      assertThat(ended.exitCode()).as(way).isEqualTo(1);
      for (int rank = 1; rank < RANKS; rank++) {
        for (var pid : Files.readString(out.resolve("pids-" + rank)).split(" ")) {
          assertThat(ProcessTable.runs(Long.parseLong(pid))).as(way + " " + pid).isFalse();
        }
      }
    }
  }

  @Test
  void givenAHandlerThatSavesForLong_whenAnotherRankFails_thenItsFileIsWhole() throws Exception {
    var file = muster.directory().resolve("saved");
    var script = Torch.script("saves_slowly.py").toString();
    muster.environment("PYTHON_EXEC", Torch.quickest());

    var run = muster.run("--nproc_per_node", "2", "--max_restarts", "1", script, file.toString());

    assertThat(run.awaitExit()).as(run.output()).isZero();
    assertThat(file).hasSize(16 << 20);
  }

  private void forget() {
    Folders.delete(muster.directory().resolve("torchrun-logs"));
    Folders.delete(muster.directory().resolve("logs"));
  }
}
