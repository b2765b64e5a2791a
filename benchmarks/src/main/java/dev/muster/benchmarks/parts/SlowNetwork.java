package dev.muster.benchmarks.parts;

import dev.muster.benchmarks.harness.Launch;
import dev.muster.benchmarks.harness.Namespaces;
import dev.muster.benchmarks.harness.Runs;
import dev.muster.cli.UserError;
import dev.muster.cli.hosts.TestHosts;
import dev.muster.cli.process.JavaCommand;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.Sample;
import dev.muster.protocol.run.SampleLog;
import dev.muster.protocol.tls.Token;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;

/**
 * What came of a run of two ranks, each on a test host with a slow cable.
 *
 * @param loss on the held-out text
 * @param history the samples in the run's history
 */
public record SlowNetwork(double loss, List<Sample> history) {
  private static final String MASTER = "a:7400";

  /**
   * Plays one.
   *
   * @param scratch an empty folder
   * @param rate bandwidth of each host's link, such as {@code 1gbit}
   * @param job flags of {@code muster master}
   */
  public static SlowNetwork train(Path scratch, String rate, List<String> job)
      throws IOException, InterruptedException {
    Files.writeString(scratch.resolve("token"), Token.founding().text());
    var folder = new RunFolder(scratch.resolve("run"));
    var line =
        new ArrayList<>(List.of("master", "--listen", MASTER, "--run-dir", "" + folder.root()));
    line.addAll(
        List.of("--workers", "2", "--spares", "0", "--checkpoints", scratch + "/checkpoints"));
    line.addAll(job);
    try (var hosts = Namespaces.up(2)) {
      for (var host : hosts.names()) {
        hosts.limit(host, rate);
        start(hosts, host, scratch, List.of("agent", "--join", MASTER, "--slots", "1"));
      }
      var master = start(hosts, "a", scratch, line);
      if (!master.waitFor(1, TimeUnit.HOURS) || master.exitValue() != 0) {
        throw UserError.failed(
            "a run did not succeed; its master said:\n"
                + Files.readString(scratch.resolve("master-a/log")));
      }
    }
    return new SlowNetwork(
        Runs.result(folder).orElseThrow().finalLoss(), new SampleLog(folder.history()).read());
  }

  private static Process start(TestHosts hosts, String host, Path scratch, List<String> line)
      throws IOException {
    var place = Files.createDirectory(scratch.resolve(line.getFirst() + "-" + host));
    var words = line.toArray(String[]::new);
    var command = // as the muster command starts them
        line.getFirst().equals("agent")
            ? JavaCommand.encryptingService(words)
            : JavaCommand.service(words);
    return Launch.of(command)
        .on(hosts, host, place)
        .env("MUSTER_TOKEN", scratch.resolve("token"))
        .start(place.resolve("log"));
  }

  /** Mean of the steps after this one; NaN: too few were seen. */
  public double stepMs(long after) {
    var seen = history.stream().filter(sample -> sample.step() > after).toList();
    if (seen.isEmpty()) {
      return Double.NaN;
    }
    double ms = seen.getLast().steppedEpochMillis() - seen.getFirst().steppedEpochMillis();
    return ms / (seen.getLast().step() - seen.getFirst().step());
  }
}
