package dev.muster.benchmarks.clusters;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.e2e.Libraries;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/** Runs the scenario of {@code muster bench clusters} under Muster, for each scheduler's test. */
final class Scenarios {
  private Scenarios() {}

  /** The job's files and the cluster's logs stay below {@code target}. */
  static Workspace workspace() throws IOException {
    var python = Libraries.frameworks();
    return Workspace.create(Files.createTempDirectory(Path.of("target"), "cluster-"), python);
  }

  static void assertPromisesKept(Cluster cluster, Fault... faults) throws IOException {
    var workspace = workspace();
    var report =
        new Scenario(cluster, Cluster.Launcher.MUSTER, workspace, System.out::println).run(faults);
    assertThat(report.violations(faults)).as("see %s", workspace.folder()).isEmpty();
  }
}
