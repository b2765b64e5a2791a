package dev.muster.trainer.gpt;

import dev.muster.trainer.device.BlockResidency.Use;
import dev.muster.trainer.device.TransferredBytes;
import dev.muster.trainer.optimizer.Weights;
import java.util.List;

/** On a CPU a model computes with the host's memory itself. */
final class HostOperands implements Operands {
  private final Weights weights;
  private final TorchParameters parameters;

  HostOperands(Weights weights) {
    this.weights = weights;
    this.parameters = new TorchParameters(weights.slots(), weights.values(), ComputeDevice.CPU);
  }

  @Override
  public LeafParameters leaves() {
    return parameters.leaves();
  }

  @Override
  public void joined() {
    parameters.bind(weights.gradients());
  }

  @Override
  public void changed() {}

  @Override
  public void begin(List<Use> order) {}

  @Override
  public void take(int block) {
    weights.take(block);
  }

  @Override
  public void complete(int block) {
    weights.complete(block);
  }

  @Override
  public void end() {}

  @Override
  public TransferredBytes moved() {
    return TransferredBytes.NONE;
  }

  @Override
  public void close() {
    parameters.close();
  }
}
