package dev.muster.cli.check;

import dev.muster.cli.torchrun.PythonClient;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.run.RunJson;
import dev.muster.worker.host.ElasticCommand;
import java.io.File;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * The Python that a job's ranks would run in.
 *
 * @param script the script or module with its arguments; empty if the job is no Python script
 * @param environment the environment variables of the ranks
 */
record JobPython(
    String interpreter, List<String> script, boolean elastic, Map<String, String> environment) {
  /** Imports from a cold network file system take minutes. */
  private static final Duration LIMIT = Duration.ofMinutes(5);

  /** What {@code muster._preflight} prints. */
  record Libraries(List<Gpu> gpus, List<Finding> findings) {}

  /** A device that PyTorch can use. */
  record Gpu(String name, long bytes) {}

  static JobPython of(Optional<JobSpec.WorkerSpec> worker) {
    var environment = new HashMap<>(System.getenv());
    worker.ifPresent(spec -> environment.putAll(spec.environment()));
    var line =
        worker
            .map(JobSpec.WorkerSpec::command)
            .filter(command -> !command.isEmpty())
            .flatMap(ElasticCommand::pythonLine);
    return new JobPython(
        line.map(found -> found.interpreter().getFirst())
            .orElse(PythonClient.interpreter(environment)),
        line.map(ElasticCommand.PythonLine::program).orElse(List.of()),
        worker.filter(JobSpec.WorkerSpec::managed).isPresent(),
        environment);
  }

  /** Returns the folder that has the package {@code muster}. */
  static Path client() throws IOException {
    return PythonClient.folder(System.getProperty("muster.home"))
        .orElseThrow(() -> new IOException("this installation lacks Muster's Python package"));
  }

  /**
   * Imports PyTorch and the script's framework.
   *
   * @throws IOException if that fails, with Python's last line
   */
  Libraries probe() throws IOException, InterruptedException {
    var command =
        new ArrayList<>(
            List.of(interpreter, "-m", "muster._preflight", elastic ? "elastic" : "plain"));
    command.addAll(script);
    var builder = new ProcessBuilder(command);
    builder.environment().putAll(environment);
    builder
        .environment()
        .merge("PYTHONPATH", client().toString(), (own, ours) -> own + File.pathSeparator + ours);
    var ran = Invocation.of(builder, LIMIT);
    var answer = ran.output().lines().filter(line -> line.startsWith("{\"gpus\"")).findFirst();
    if (answer.isEmpty()) {
      throw new IOException(
          "%s %s: %s"
              .formatted(interpreter, ran.failure().orElse("gave no answer"), ran.lastLine()));
    }
    return RunJson.value(answer.get().getBytes(StandardCharsets.UTF_8), Libraries.class);
  }
}
