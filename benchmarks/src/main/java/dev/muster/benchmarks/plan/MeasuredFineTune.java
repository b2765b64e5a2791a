package dev.muster.benchmarks.plan;

import com.fasterxml.jackson.databind.ObjectMapper;
import dev.muster.benchmarks.harness.Resources;
import dev.muster.cli.MusterCommand;
import java.io.IOException;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;

/**
 * A fine-tune whose planned memory is compared with PyTorch's allocator.
 *
 * @param config the model's config.json
 * @param flags flags for {@code muster plan}, which peak_memory.py reads too
 */
public record MeasuredFineTune(String model, Path config, String flags) {
  private static final Pattern TENSORS = Pattern.compile("all tensors +([\\d.]+)");

  /** Returns all of them, after writing their models' files to this folder. */
  public static List<MeasuredFineTune> all(Path folder) throws IOException {
    var all = new ArrayList<MeasuredFineTune>();
    try (var in = MeasuredFineTune.class.getResourceAsStream("fine-tunes.json")) {
      for (var model : new ObjectMapper().readTree(in).properties()) {
        var config = folder.resolve(model.getKey() + ".json");
        Files.writeString(config, model.getValue().get("config").toString());
        for (var flags : model.getValue().get("flags")) {
          all.add(new MeasuredFineTune(model.getKey(), config, flags.asText()));
        }
      }
    }
    return all;
  }

  /** Writes the script that measures them to this folder, and returns its path. */
  public static Path script(Path folder) throws IOException {
    return Resources.copy(MeasuredFineTune.class, "peak_memory.py", folder);
  }

  /** Returns what {@code muster plan} prints for it. */
  String plan() {
    var words = new ArrayList<>(List.of("plan", "--model", config.toString()));
    words.addAll(List.of(flags.split(" ")));
    var text = new StringWriter();
    var writer = new PrintWriter(text, true);
    MusterCommand.commandLine().setOut(writer).setErr(writer).execute(words.toArray(String[]::new));
    return text.toString();
  }

  /** Returns the GiB of tensors that {@code muster plan} prints for it. */
  public double plannedGib() {
    var text = plan();
    var tensors = TENSORS.matcher(text);
    if (!tensors.find()) {
      throw new IllegalStateException("no plan for " + this + ": " + text);
    }
    return Double.parseDouble(tensors.group(1));
  }

  @Override
  public String toString() {
    return model + " " + flags;
  }
}
