package dev.muster.cli.plan;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.muster.cli.UserError;
import dev.muster.cli.torchrun.PythonClient;
import dev.muster.planner.ClusterSpec;
import dev.muster.planner.MeasuredCluster;
import dev.muster.planner.ScriptProfile;
import dev.muster.planner.TransformerSpec;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Measures with the PyTorch that scripts use, in processes of their own. */
public final class Measurement {
  private static final int MACHINE_SECONDS = 180;
  private static final int SCRIPT_SECONDS = 600; // it may read its data first
  private static final int LINES_SHOWN = 8;
  private static final double OTHERWISE = 1.25e9; // 10 Gbit/s, where no interface says its speed

  private final Map<String, String> environment;
  private final Path home;

  /**
   * With the interpreter that scripts are started with.
   *
   * @param home Muster's installation folder; null if unknown
   */
  public Measurement(Map<String, String> environment, String home) {
    this.environment = environment;
    this.home = PythonClient.folder(home).orElse(null);
  }

  /**
   * What programs reach on this machine.
   *
   * @throws UserError there is no PyTorch, or it failed
   */
  public MeasuredCluster machine() throws IOException, InterruptedException {
    var answer = run(List.of("-m", "muster.measure.machine"), MACHINE_SECONDS, "this machine");
    var last = answer.lines().filter(line -> line.startsWith("{")).reduce((a, b) -> b);
    try {
      return card(new ObjectMapper().readTree(last.orElse("{}")));
    } catch (JsonProcessingException e) {
      throw UserError.failed("cannot measure this machine: PyTorch answered " + last.orElse(""));
    }
  }

  /**
   * What the shipped trainers reach on this machine, with the libraries that they bring along.
   *
   * @throws UserError they failed
   */
  public static MeasuredCluster shipped() throws IOException, InterruptedException {
    return card(LocalRankBenchmark.measure());
  }

  private static MeasuredCluster card(JsonNode found) {
    double memoryRate = found.path("memoryRate").asDouble();
    double network = found.path("networkRate").asDouble();
    int ranks = found.path("perNode").asInt();
    var card =
        new ClusterSpec(
            found.path("device").asText(),
            found.path("operations").asDouble(),
            found.path("memory").asLong(),
            memoryRate,
            found.path("nodeRate").asDouble(memoryRate), // one alone sends nothing
            network > 0 ? network : OTHERWISE / ranks,
            ranks,
            found.path("host").asLong(),
            found.path("busRate").asDouble(),
            found.path("processor").asBoolean());
    double start = found.path("start").asDouble();
    var measured =
        new MeasuredCluster(
            card,
            memoryRate,
            start,
            found.path("exchange").asDouble(start / 10),
            found.path("waiting").asDouble(1)); // not measured on GPUs
    return found.has("layerSeconds")
        ? measured.seen(
            layer(found), found.path("layerBatch").asInt(), found.path("layerSeconds").asDouble())
        : measured;
  }

  private static TransformerSpec layer(JsonNode found) {
    int hidden = found.path("layerHidden").asInt();
    int heads = found.path("layerHeads").asInt();
    return TransformerSpec.gpt("a layer", 1, hidden, heads, 1, found.path("layerSequence").asInt());
  }

  /**
   * A script's own steps.
   *
   * @param words the script and its arguments
   * @throws UserError it made no steps; says what it printed last
   */
  public ScriptProfile script(List<String> words, double seconds)
      throws IOException, InterruptedException {
    var name = words.getFirst();
    if (!Files.isReadable(Path.of(name))) {
      throw UserError.usage("no such script: file=" + Path.of(name).toAbsolutePath());
    }
    var file = Files.createTempFile("muster-steps-", ".json");
    try {
      var command = new ArrayList<>(List.of("-m", "muster.measure.script", file.toString()));
      command.add(Double.toString(seconds));
      command.addAll(words);
      var printed = run(command, SCRIPT_SECONDS, name);
      var found = Files.readString(file);
      if (found.isEmpty()) {
        throw UserError.failed(
            name + " ended before a PyTorch optimizer had made 5 steps" + last(printed));
      }
      return ScriptProfile.read(Path.of(name).getFileName().toString(), found);
    } catch (IllegalArgumentException e) {
      throw UserError.failed(e.getMessage());
    } finally {
      Files.deleteIfExists(file);
    }
  }

  private String run(List<String> words, int withinSeconds, String what)
      throws IOException, InterruptedException {
    var python = PythonClient.interpreter(environment);
    var command = new ArrayList<>(List.of(python));
    command.addAll(words);
    var output = Files.createTempFile("muster-measure-", ".log");
    try {
      var builder = new ProcessBuilder(command).redirectErrorStream(true);
      builder.redirectInput(new File("/dev/null")).redirectOutput(output.toFile());
      if (home != null) {
        builder.environment().merge("PYTHONPATH", home.toString(), (old, us) -> us + ":" + old);
      }
      builder.environment().putIfAbsent("OMP_NUM_THREADS", "1"); // as ranks of a core have it
      var process = start(builder, python);
      boolean ended;
      try {
        ended = process.waitFor(withinSeconds, TimeUnit.SECONDS);
      } finally {
        process.descendants().forEach(ProcessHandle::destroyForcibly);
        process.destroyForcibly();
      }
      var printed = Files.readString(output);
      if (!ended || process.exitValue() != 0) {
        if (printed.contains("No module named 'torch'")) {
          throw UserError.failed(
              "%s has no PyTorch; set PYTHON_EXEC to an interpreter that has it".formatted(python));
        }
        var how =
            ended ? "exit code " + process.exitValue() : "timed out after " + withinSeconds + " s";
        throw UserError.failed("cannot measure %s: %s%s".formatted(what, how, last(printed)));
      }
      return printed;
    } finally {
      Files.deleteIfExists(output);
    }
  }

  private static Process start(ProcessBuilder builder, String python) {
    try {
      return builder.start();
    } catch (IOException e) {
      throw UserError.failed(
          "there is no %s; set PYTHON_EXEC to an interpreter that has PyTorch".formatted(python));
    }
  }

  private static String last(String printed) {
    var lines = printed.lines().filter(line -> !line.isBlank()).toList();
    return Stream.concat(
            Stream.of(lines.isEmpty() ? "; it printed nothing" : "; its last output:"),
            lines.stream().skip(Math.max(0, lines.size() - LINES_SHOWN)).map(line -> "  " + line))
        .collect(Collectors.joining("\n"));
  }
}
