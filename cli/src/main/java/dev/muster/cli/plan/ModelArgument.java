package dev.muster.cli.plan;

import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import dev.muster.cli.UserError;
import dev.muster.cli.torchrun.PythonClient;
import dev.muster.planner.HuggingFace;
import dev.muster.planner.MetaDeviceCount;
import dev.muster.planner.SpecCatalog;
import dev.muster.planner.TransformerSpec;
import dev.muster.protocol.job.UserText;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/** Finds the model that {@code --model} names: a config.json, a model's folder, or a known name. */
public final class ModelArgument {
  /** The names of files of weights, which users may pass in place of a config.json. */
  private static final String WEIGHTS = "(?i).*\\.(safetensors|bin|pt|pth|ckpt|gguf|onnx)";

  private final Map<String, String> environment;
  private final String home;
  private final Duration limit;

  /**
   * Counts parameters with the interpreter that scripts are started with.
   *
   * @param home Muster's installation folder; null if unknown
   * @param limit how long transformers may take
   */
  public ModelArgument(Map<String, String> environment, String home, Duration limit) {
    this.environment = environment;
    this.home = home;
    this.limit = limit;
  }

  /** Returns an instance with this process's environment. */
  public static ModelArgument standard() {
    return new ModelArgument(
        System.getenv(), System.getProperty("muster.home"), Duration.ofMinutes(1));
  }

  /**
   * Returns the model.
   *
   * @param notes gets a line for each assumption or omission
   * @throws IllegalArgumentException the model is unknown, or its file is wrong
   */
  public TransformerSpec read(String model, Consumer<String> notes) {
    var path = Path.of(model);
    boolean folder = Files.isDirectory(path);
    var file = folder ? path.resolve("config.json") : path;
    if (!Files.exists(file)) {
      return named(model, folder);
    }
    var json = text(file);
    var reading =
        MetaDeviceCount.read(
            model, json, () -> askTransformers(HuggingFace.normalized(model, json)));
    reading.notes().forEach(note -> notes.accept(model + ": " + note));
    return reading.model();
  }

  private static TransformerSpec named(String model, boolean folder) {
    if (model.endsWith(".json") || model.matches(WEIGHTS) || !folder && model.matches("[./~].*")) {
      throw UserError.usage("no such file: --model " + model);
    }
    try {
      return SpecCatalog.model(model); // A folder of outputs is often named after its model.
    } catch (IllegalArgumentException e) {
      throw folder ? UserError.usage("the folder has no config.json: --model " + model) : e;
    }
  }

  private static String text(Path file) {
    var instead = "; name the model's config.json, or its folder";
    if (file.toString().matches(WEIGHTS)) {
      throw UserError.usage(file + " is a file of weights" + instead);
    }
    try {
      return UserText.read(file);
    } catch (UserText.UnreadableException e) {
      throw UserError.usage(e.getMessage() + instead);
    }
  }

  /** Returns the answer of meta_device.py, which is empty where transformers is not installed. */
  private String askTransformers(String json) {
    var python = PythonClient.folder(home);
    if (python.isEmpty()) {
      return "{}";
    }
    try {
      var config = Files.createTempFile("muster-config-", ".json");
      var answer = Files.createTempFile("muster-count-", ".json");
      try {
        Files.writeString(config, json);
        return run(python.get().resolve("muster/measure/meta_device.py"), config, answer);
      } finally {
        Files.deleteIfExists(config);
        Files.deleteIfExists(answer);
      }
    } catch (IOException e) {
      return error(e.toString());
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return error("it was interrupted");
    }
  }

  private String run(Path script, Path config, Path answer)
      throws IOException, InterruptedException {
    var interpreter = PythonClient.interpreter(environment);
    Process process;
    try {
      process =
          new ProcessBuilder(interpreter, script.toString(), answer.toString())
              .redirectInput(config.toFile())
              .redirectOutput(Redirect.DISCARD)
              .redirectError(Redirect.DISCARD)
              .start();
    } catch (IOException e) {
      // A plan needs no Python, so only an interpreter that the user has named is missed.
      return interpreter.equals("python3") ? "{}" : error("there is no " + interpreter);
    }
    try {
      if (!process.waitFor(limit.toMillis(), TimeUnit.MILLISECONDS)) {
        return error("it gave no answer within " + limit.toSeconds() + " s");
      }
    } finally {
      process.descendants().forEach(ProcessHandle::destroyForcibly);
      process.destroyForcibly();
    }
    var text = Files.readString(answer);
    return text.endsWith("}") ? text : error(interpreter + " exited with " + process.exitValue());
  }

  private static String error(String cause) {
    return JsonNodeFactory.instance.objectNode().put("error", cause).toString();
  }
}
