package dev.muster.benchmarks.overhead;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class PeersBenchTest {
  /** Stands in for torchrun. Its weights depend on whether the script saves checkpoints. */
  private static final String LAUNCHER =
      """
      #!/usr/bin/env python3
      import itertools, os, socket, sys, time
      if "BENCH_SOCKET" not in os.environ:
          sys.exit()
      rank = int(os.fork() > 0)
      connection = socket.socket(socket.AF_UNIX)
      connection.connect(os.environ["BENCH_SOCKET"])
      link = connection.makefile("rw")
      def ask(kind, *values):
          print(kind, rank, os.getpid(), *values, file=link, flush=True)
          return link.readline().strip()
      for step in itertools.count(1):
          answer = ask("steps", step, time.monotonic_ns())
          while answer == "weights":
              answer = ask(answer, os.environ["BENCH_SAVE_EVERY"])
      """;

  @Test
  void systemWithOtherWeightsBeforeTheKillGetsNoFigures(@TempDir Path folder) throws Exception {
    assumeTrue(Testbed.canIsolate(), "no user namespaces");
    var launcher = Files.writeString(folder.resolve("python"), LAUNCHER);
    Files.setPosixFilePermissions(launcher, PosixFilePermissions.fromString("rwx------"));
    var lines = new ArrayList<String>();
    var testbed = new Testbed(launcher.toString(), "muster", folder);
    var bench = new PeersBench(testbed, _ -> 2 * PeersBench.ROUND_STEPS, lines::add);

    bench.measure(Workload.MLP_LOOP, List.of(Contender.TORCHRUN), 1);

    assertThat(lines).anyMatch(line -> line.contains("its weights differ before the kill"));
    assertThat(bench.isComplete()).isFalse();
    assertThat(bench.chart()).isEmpty();
  }
}
