package dev.muster.benchmarks.frameworks;

import dev.muster.cli.process.NodeProcesses;
import dev.muster.cli.process.Programs;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.util.List;
import java.util.regex.Pattern;

/** Simulates the loss of a host: removes an agent, its processes and its shared memory. */
record HostLoss(RunFolder run) {
  private static final String NODE = "n1";
  private static final Pattern COPIED =
      Pattern.compile("step (\\d+) of generation \\S+ has 2 copies");

  /** Returns whether the other host has the snapshot of this step, or a later one. */
  boolean isCopied(int step) throws IOException {
    return COPIED
        .matcher(Files.readString(run.events()))
        .results()
        .anyMatch(found -> Integer.parseInt(found.group(1)) >= step);
  }

  /** The agent is frozen while its memory goes, since its successor would start at once. */
  void strike() throws IOException {
    var agent =
        NodeProcesses.livingAgents(run).stream()
            .filter(file -> file.node().equals(NODE))
            .flatMap(file -> ProcessHandle.of(file.pid()).stream())
            .findFirst()
            .orElseThrow();
    Programs.output(List.of("sh", "-c", "kill -STOP " + agent.pid()));
    agent.descendants().toList().forEach(ProcessHandle::destroyForcibly);
    Programs.output(List.of("rm", "-rf", run.shared(NODE).toString()));
    agent.destroyForcibly();
  }
}
