package dev.muster.e2e;

import static java.lang.foreign.ValueLayout.JAVA_FLOAT;

import dev.muster.collectives.Communicator;
import dev.muster.collectives.DType;
import dev.muster.collectives.DeviceCommunicator;
import dev.muster.worker.GradientBuckets;
import dev.muster.worker.Muster;
import dev.muster.worker.NamedTensor;
import dev.muster.worker.Step;
import dev.muster.worker.Trainer;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.List;

/** Learns the slope of y = 3x slowly, with its gradient on the GPU until the step has committed. */
public final class GpuTrainer implements Trainer {
  private final MemorySegment slope = Arena.global().allocate(JAVA_FLOAT);
  private final MemorySegment onHost = Arena.global().allocate(JAVA_FLOAT);
  private DeviceCommunicator gpu;
  private GradientBuckets gradients;

  /** Runs a worker. */
  public static void main(String[] args) {
    Muster.train((settings, seed) -> new GpuTrainer());
  }

  @Override
  public List<NamedTensor> state() {
    return List.of(NamedTensor.replicated("slope", DType.FLOAT32, new long[] {1}, slope));
  }

  @Override
  public Dataset dataset() {
    return new Dataset(1000, 64, 1, "points");
  }

  @Override
  public void joined(Communicator communicator) {
    gpu = communicator.onDevice().orElseThrow();
    gradients = new GradientBuckets(gpu, () -> 0, new long[] {1}, 1 << 20);
  }

  @Override
  public double compute(Step step) {
    float loss = 0;
    float gradient = 0;
    for (long[] samples = step.next(); samples.length > 0; samples = step.next()) {
      for (long sample : samples) {
        float x = sample / 1000f;
        float error = slope.get(JAVA_FLOAT, 0) * x - 3 * x;
        loss += error * error / step.globalSamples();
        gradient += 2 * error * x / step.globalSamples();
      }
    }
    gradients.zero();
    onHost.set(JAVA_FLOAT, 0, gradient);
    gpu.copy(onHost, gradients.gradient(0));
    return gradients.reduceAll(loss);
  }

  @Override
  public void apply(Step step) {
    gpu.copy(gradients.gradient(0), onHost);
    slope.set(JAVA_FLOAT, 0, slope.get(JAVA_FLOAT, 0) - 0.01f * onHost.get(JAVA_FLOAT, 0));
  }
}
