package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.hosts.HostsOfTest;
import dev.muster.cli.hosts.TestHosts;
import dev.muster.cli.process.JavaCommand;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.tls.Token;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Predicate;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/** Three hosts that all reach the master, of which two stop to reach each other. */
@Timeout(Await.TEST_SECONDS)
@Tag("hosts")
class PartedHostsTest {
  private static final int STEPS = 1_000_000; // never reached: the hosts end with the test

  @RegisterExtension final HostsOfTest hosts = new HostsOfTest(3);

  @TempDir Path shared;
  private TestHosts up;
  private RunFolder folder;

  private void start(String host, String what, List<String> arguments) throws IOException {
    var builder =
        new ProcessBuilder(
                up.command(host, shared, JavaCommand.service(arguments.toArray(String[]::new))))
            .redirectErrorStream(true)
            .redirectOutput(shared.resolve(what + "-" + host + ".log").toFile());
    builder.environment().put("MUSTER_TOKEN", shared.resolve("token").toString());
    builder.start();
  }

  private Progress progress(String what, Predicate<Progress> wanted) throws IOException {
    return Await.value(
            Await.LONG, () -> RunFiles.read(folder.progress(), Progress.class).filter(wanted))
        .orElseThrow(() -> new AssertionError("no progress: " + what + ", logs in " + shared));
  }

  private static List<String> nodes(Progress progress) {
    return progress.ranks().stream().map(Progress.Rank::node).sorted().toList();
  }

  @Test
  void givenThreeHosts_whenTwoDoNotReachEachOther_thenTheOthersTrainOnUntilTheyDo()
      throws Exception {
    var runs = Files.createDirectory(shared.resolve("runs"));
    up = hosts.up(List.of(runs), List.of());
    folder = new RunFolder(up.disk("a", runs.resolve("r1")));
    Files.writeString(shared.resolve("token"), Token.founding().text());
    var line = new ArrayList<>(List.of("master", "--listen", "a:7400", "--run-dir", runs + "/r1"));
    line.addAll(List.of("--checkpoints", shared.resolve("checkpoints").toString()));
    line.addAll(List.of(SmallModel.flags(3, STEPS, "--spares", "0", "--min-workers", "2")));
    start("a", "master", line);
    for (var host : up.names()) {
      start(host, "agent", List.of("agent", "--join", "a:7400", "--slots", "1"));
    }
    final var all = progress("at first", p -> p.step() > 5 && p.ranks().size() == 3);

    up.part("b", "c");
    var two =
        progress(
            "two hosts",
            p ->
                p.ranks().size() == 2
                    && p.step() > all.step() + 5
                    && p.detail().contains("cannot reach"));
    assertThat(nodes(two)).contains("a").containsAnyOf("b", "c");
    assertThat(two.detail())
        .containsPattern("node [bc] cannot reach node [bc] at 198\\.18\\.0\\.[23]:\\d+");

    up.unite("b", "c");
    var again = progress("all again", p -> p.ranks().size() == 3 && p.step() > two.step() + 5);
    assertThat(nodes(again)).containsExactly("a", "b", "c");
  }
}
