package dev.muster.benchmarks.gangs;

import dev.muster.worker.gang.Program;
import java.io.Serializable;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Random;
import java.util.function.Function;

/**
 * A perceptron of three layers that learns a fixed function. A step is one program, with a stage
 * for each layer's forward and backward pass of each micro-batch. The weights, the activations and
 * the gradients are all too large for a message.
 */
record PipelinedModel(int step, float[][] weights, double loss) implements Serializable {
  private static final int LAYERS = 3;
  private static final int MICRO_BATCHES = 4;
  private static final int WIDTH = 96;
  private static final int ROWS = 96;
  private static final float RATE = 0.5f;

  static final Program PROGRAM = program();

  /** A layer's input and output. */
  record Forward(float[] in, float[] out) implements Serializable {}

  /** The gradients of a layer's input and weights. */
  record Backward(float[] in, float[] weights, double loss) implements Serializable {}

  static PipelinedModel initial() {
    var weights = new float[LAYERS][];
    for (int layer = 0; layer < LAYERS; layer++) {
      weights[layer] = gaussian(-1 - layer, WIDTH * WIDTH, 1 / Math.sqrt(WIDTH));
    }
    return new PipelinedModel(0, weights, Double.NaN);
  }

  private static float[] gaussian(long seed, int count, double deviation) {
    var random = new Random(seed);
    var numbers = new float[count];
    for (int at = 0; at < count; at++) {
      numbers[at] = (float) (deviation * random.nextGaussian());
    }
    return numbers;
  }

  private static String name(String pass, int layer, int batch) {
    return pass + " " + layer + " " + batch;
  }

  private static Program program() {
    var stages = new ArrayList<Program.Stage>();
    var gradients = new ArrayList<String>();
    for (int layer = 0; layer < LAYERS; layer++) {
      for (int batch = 0; batch < MICRO_BATCHES; batch++) {
        var inputs = layer == 0 ? List.<String>of() : List.of(name("forward", layer - 1, batch));
        stages.add(new Program.Stage(name("forward", layer, batch), Dispatch.ISLAND, 1, inputs));
      }
    }
    for (int layer = LAYERS - 1; layer >= 0; layer--) {
      for (int batch = 0; batch < MICRO_BATCHES; batch++) {
        var inputs = new ArrayList<>(List.of(name("forward", layer, batch)));
        if (layer < LAYERS - 1) {
          inputs.add(name("backward", layer + 1, batch));
        }
        gradients.add(name("backward", layer, batch));
        stages.add(new Program.Stage(gradients.getLast(), Dispatch.ISLAND, 1, inputs));
      }
    }
    stages.add(new Program.Stage("update", Dispatch.ISLAND, 1, gradients));
    return new Program("step", stages);
  }

  /** Returns the next model, computed by this thread. */
  PipelinedModel stepInOneProcess() {
    var outputs = new HashMap<String, Object>();
    PROGRAM
        .stages()
        .forEach(stage -> outputs.put(stage.name(), compute(stage.name(), outputs::get)));
    return (PipelinedModel) outputs.get("update");
  }

  /** Computes one stage from the outputs of earlier ones. */
  Object compute(String stage, Function<String, Object> outputs) {
    var words = stage.split(" ");
    if (words.length == 1) {
      return update(outputs);
    }
    int layer = Integer.parseInt(words[1]);
    int batch = Integer.parseInt(words[2]);
    if (words[0].equals("forward")) {
      var in =
          layer == 0
              ? data(batch)
              : ((Forward) outputs.apply(name("forward", layer - 1, batch))).out;
      return forward(layer, in);
    }
    var forward = (Forward) outputs.apply(name("forward", layer, batch));
    var later =
        layer == LAYERS - 1
            ? error(forward.out, data(batch))
            : (Backward) outputs.apply(name("backward", layer + 1, batch));
    return backward(layer, forward, later);
  }

  private float[] data(int batch) {
    return gaussian((long) step * MICRO_BATCHES + batch, ROWS * WIDTH, 1);
  }

  private Forward forward(int layer, float[] in) {
    var out = new float[ROWS * WIDTH];
    for (int at = 0; at < out.length; at++) {
      float sum = 0;
      for (int k = 0; k < WIDTH; k++) {
        sum += in[at / WIDTH * WIDTH + k] * weights[layer][at % WIDTH * WIDTH + k];
      }
      out[at] = sum / (1 + Math.abs(sum));
    }
    return new Forward(in, out);
  }

  private static Backward error(float[] out, float[] data) {
    var gradient = new float[out.length];
    double loss = 0;
    for (int at = 0; at < out.length; at++) {
      float error = out[at] - data[at] / 4;
      loss += error * error / (out.length * MICRO_BATCHES);
      gradient[at] = 2 * error / (ROWS * MICRO_BATCHES);
    }
    return new Backward(gradient, null, loss);
  }

  private Backward backward(int layer, Forward forward, Backward later) {
    var in = new float[ROWS * WIDTH];
    var own = new float[WIDTH * WIDTH];
    for (int at = 0; at < in.length; at++) {
      float slope = 1 - Math.abs(forward.out[at]);
      float gradient = later.in[at] * slope * slope;
      for (int k = 0; k < WIDTH; k++) {
        in[at / WIDTH * WIDTH + k] += gradient * weights[layer][at % WIDTH * WIDTH + k];
        own[at % WIDTH * WIDTH + k] += gradient * forward.in[at / WIDTH * WIDTH + k];
      }
    }
    return new Backward(in, own, later.loss);
  }

  private PipelinedModel update(Function<String, Object> outputs) {
    var next = new float[LAYERS][];
    double total = 0;
    for (int layer = 0; layer < LAYERS; layer++) {
      next[layer] = weights[layer].clone();
      for (int batch = 0; batch < MICRO_BATCHES; batch++) {
        var backward = (Backward) outputs.apply(name("backward", layer, batch));
        total += layer == 0 ? backward.loss : 0;
        for (int at = 0; at < next[layer].length; at++) {
          next[layer][at] -= RATE * backward.weights[at];
        }
      }
    }
    return new PipelinedModel(step + 1, next, total);
  }
}
