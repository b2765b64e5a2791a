package dev.muster.planner;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.muster.planner.Layout.Recompute;
import java.util.Optional;

/**
 * A training script as it was measured: some steps by one rank, with no other to wait for.
 *
 * @param samples samples per step
 * @param parts the number of model parts that a step calls, each of which launches some kernels
 * @param stepSeconds the duration of a whole step
 * @param updateSeconds the part of {@code stepSeconds} that the optimizer took
 * @param workedSeconds processor time of a step; less: it waited
 * @param peakBytes that the rank held at most, program and all
 * @param gpu whether it computed there
 * @param transformer its model, when it is one
 */
public record ScriptProfile(
    String name,
    long parameters,
    int samples,
    int parts,
    int steps,
    double stepSeconds,
    double updateSeconds,
    double workedSeconds,
    long peakBytes,
    boolean gpu,
    Optional<TransformerSpec> transformer) {
  /** The number of parts in the layer whose launch time {@link MeasuredCluster} records. */
  private static final int PARTS_OF_LAYER = 10;

  /**
   * Reads what the Python package found.
   *
   * @throws IllegalArgumentException the steps cannot be planned with; says why
   */
  public static ScriptProfile read(String name, String json) {
    try {
      var found = new ObjectMapper().readTree(json);
      int samples = found.path("samples").asInt();
      if (samples < 1) {
        throw new IllegalArgumentException(
            name + " did not call a PyTorch model with samples before its steps ended");
      }
      return new ScriptProfile(
          name,
          found.path("parameters").asLong(),
          samples,
          found.path("parts").asInt(),
          found.path("steps").asInt(),
          found.path("stepSeconds").asDouble(),
          found.path("updateSeconds").asDouble(),
          found.path("workedSeconds").asDouble(),
          found.path("peakBytes").asLong(),
          found.path("gpu").asBoolean(),
          transformer(name, found.path("transformer"), found.path("sequence").asInt()));
    } catch (JsonProcessingException e) {
      throw new IllegalArgumentException(name + " was not measured: " + e.getOriginalMessage());
    }
  }

  private static Optional<TransformerSpec> transformer(String name, JsonNode of, int sequence) {
    if (!of.isObject() || sequence < 1) {
      return Optional.empty();
    }
    int hidden = of.path("hidden").asInt();
    int heads = of.path("heads").asInt();
    return Optional.of(
        new TransformerSpec(
            name,
            of.path("layers").asInt(),
            hidden,
            heads,
            hidden / heads,
            of.path("keyHeads").asInt(),
            of.path("feedForward").asInt(),
            of.path("gated").asBoolean(),
            of.path("vocabulary").asInt(),
            sequence,
            of.path("tied").asBoolean(),
            1,
            1,
            0));
  }

  /** Forward and backward, whatever the number of samples: kernels are started for each part. */
  double startSeconds(MeasuredCluster here) {
    double each = here.startSeconds() / PARTS_OF_LAYER;
    return Math.min(parts * each, stepSeconds - updateSeconds);
  }

  /** Returns the measured seconds per sample, without kernel launches and the optimizer. */
  double sampleSeconds(MeasuredCluster here) {
    return Math.max(0, stepSeconds - updateSeconds - startSeconds(here)) / samples;
  }

  /**
   * Ways to train it.
   *
   * @param here where it was measured
   * @param on where it is to run
   * @param batch samples of a step, over all copies
   */
  public Plan plan(MeasuredCluster here, Cluster on, int batch, int most) {
    if (transformer.isEmpty()) {
      return new Plan(
          name,
          parameters,
          on,
          batch,
          0,
          0,
          new DataParallelPlans(this, here, on, batch).best(most));
    }
    boolean same = on.kind().gpu().equals(here.card().gpu());
    var seen = same ? on.of().slower(slowness(here)) : on.of();
    return new Search(transformer.get(), new Cluster(on.gpus(), on.kind(), seen), batch).plan(most);
  }

  /** Its steps, beside what the model alone says of them. */
  private double slowness(MeasuredCluster here) {
    var alone = Cluster.of(1, here);
    var layout = Layout.of(1, 1, 1, samples, Recompute.NOTHING);
    var time = StepTime.of(transformer.orElseThrow(), alone, layout, samples);
    return stepSeconds / time.total();
  }
}
