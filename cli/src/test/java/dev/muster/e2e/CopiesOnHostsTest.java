package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.hosts.HostsOfTest;
import dev.muster.cli.hosts.TestHosts;
import dev.muster.cli.process.JavaCommand;
import dev.muster.protocol.tls.Token;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * A named run of a script that resumes from memory, whose hosts lose their power before any
 * checkpoint.
 */
@Timeout(Await.TEST_SECONDS)
@Tag("hosts")
class CopiesOnHostsTest {
  /** Enough elements that a shard is held in its rank's own buffers, as that of a real model is. */
  private static final String ELEMENTS = "4300000";

  private static final String FLAGS =
      "--checkpoints saved --nnodes 2 --nproc-per-node 1 --max-restarts 5 --no-node-trials"
          + " -Dmuster.checkpoint.persist=1h -Dmuster.checkpoint.copy=2s";

  private final String name = ProcessTable.unique("copies");
  private final String token = Token.founding().text();

  @RegisterExtension final HostsOfTest hosts = new HostsOfTest(3);
  @TempDir Path shared;
  private TestHosts up;
  private String script;
  private boolean elastic;

  private Process start(String host, int nodeRank) throws IOException {
    var line =
        "run --name %s --node-rank %d --elastic=%s %s".formatted(name, nodeRank, elastic, FLAGS);
    var words = new ArrayList<>(List.of(line.split(" ")));
    words.addAll(List.of(FrameworkRuns.SCRIPTS.resolve(script).toString(), "1000000"));
    var builder =
        new ProcessBuilder(
            up.command(host, shared, JavaCommand.service(words.toArray(String[]::new))));
    builder.environment().put("MUSTER_TOKEN", token);
    builder.environment().put("PYTHON_EXEC", Libraries.python("pytorch"));
    builder.environment().put("ELEMENTS", ELEMENTS);
    var log = ProcessBuilder.Redirect.appendTo(shared.resolve("output.log").toFile());
    return builder.redirectErrorStream(true).redirectOutput(log).start();
  }

  private String output() throws IOException {
    return Files.readString(shared.resolve("output.log"));
  }

  /** Returns the newest step after this one that has reached the other host. */
  private long awaitCopyAfter(long step) throws IOException {
    var copied = Pattern.compile("step (\\d+) of generation \\d+ has 2 copies");
    var found =
        Await.value(
            Await.LONG,
            () ->
                copied
                    .matcher(output())
                    .results()
                    .map(match -> Long.valueOf(match.group(1)))
                    .max(Long::compare)
                    .filter(newest -> newest > step));
    assertThat(found).as(output()).isPresent();
    return found.orElseThrow();
  }

  private List<Long> starts() throws IOException {
    return Files.readAllLines(shared.resolve("starts.log")).stream().map(Long::valueOf).toList();
  }

  @ParameterizedTest
  @CsvSource({"saves_files.py, false", "saves_parts.py, false", "saves_parts.py, true"})
  void givenCopies_whenOneHostAndThenThatOfTheMasterIsLost_thenEachRestartResumesFromMemory(
      String script, boolean elastic) throws Exception {
    this.script = script;
    this.elastic = elastic;
    up = hosts.up(List.of(Files.createDirectory(shared.resolve("runs"))), List.of());
    start("a", 0);
    Await.that(Await.LONG, () -> Files.exists(shared.resolve("saved/.muster/record")));
    start("b", 1);
    final long first = awaitCopyAfter(0);

    up.powerOff("b");
    final var third = start("c", 1);
    assertThat(Await.that(Await.LONG, () -> starts().size() > 1)).as(output()).isTrue();
    assertThat(starts().get(1)).as(output()).isGreaterThanOrEqualTo(first);
    final long second = awaitCopyAfter(starts().get(1));

    up.powerOff("a");
    up.powerOn("b");
    Files.createFile(shared.resolve("finish"));
    var returned = start("b", 0);
    assertThat(third.waitFor()).as(output()).isZero();
    assertThat(returned.waitFor()).as(output()).isZero();
    assertThat(starts()).as(output()).hasSize(3);
    assertThat(starts().getLast()).as(output()).isGreaterThanOrEqualTo(second);
    assertThat(output()).doesNotContain("is on storage", "AssertionError");
  }
}
