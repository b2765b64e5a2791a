package dev.muster.benchmarks.clusters;

import dev.muster.benchmarks.harness.Launch;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.stream.Collectors;

/** One cluster of a script in {@code scripts/clusters}, with a state of its own. */
final class Fixture implements AutoCloseable {
  private static final Duration LIMIT = Duration.ofMinutes(5);

  private final Workspace workspace;
  private final int nodes;
  private final Path script;
  private final Path state;

  /** A cluster's processes are not children of this one, so they would outlive Ctrl-C. */
  private final Thread atExit = new Thread(this::downAtExit);

  /** Takes the script's name, such as {@code slurm}. */
  Fixture(String name, int nodes, Workspace workspace) {
    this.nodes = nodes;
    this.workspace = workspace;
    script = workspace.home().resolve("scripts/clusters/" + name + ".sh");
    state = Path.of("/var/tmp/muster-" + name + "-" + ProcessHandle.current().pid());
  }

  /** Starts the cluster. */
  void up() throws IOException {
    Runtime.getRuntime().addShutdownHook(atExit);
    call("up");
  }

  /**
   * Calls the script in the workspace's folder, and returns its standard output.
   *
   * @throws IOException if it fails
   */
  String call(String... words) throws IOException {
    var shares = workspace.shares().stream().map(Path::toString).collect(Collectors.joining(":"));
    return Launch.program(script)
        .with(List.of(words))
        .in(workspace.folder())
        .env("SHARE", shares)
        .env("NODES", nodes)
        .env("STATE", state)
        .run(LIMIT);
  }

  /** Copies the logs of the cluster's daemons to the workspace, and removes the cluster. */
  @Override
  public void close() throws IOException {
    try (var hosts = Files.newDirectoryStream(state, "{control,node*}")) {
      for (var host : hosts) {
        var kept = workspace.folder().resolve("cluster").resolve(host.getFileName());
        try (var logs = Files.newDirectoryStream(host, "*.log")) {
          for (var log : logs) {
            Files.copy(log, Files.createDirectories(kept).resolve(log.getFileName()));
          }
        }
      }
    } finally {
      call("down");
      Runtime.getRuntime().removeShutdownHook(atExit);
    }
  }

  private void downAtExit() {
    try {
      call("down");
    } catch (IOException e) {
      System.err.println("the cluster in " + state + " is still up: " + e.getMessage());
    }
  }
}
