package dev.muster.trainer.gpt;

import org.bytedeco.pytorch.ScalarTypeOptional;
import org.bytedeco.pytorch.Tensor;
import org.bytedeco.pytorch.TensorOptional;
import org.bytedeco.pytorch.global.torch;
import org.bytedeco.pytorch.global.torch.ScalarType;

/**
 * PyTorch's device without numbers. It refuses operations on tensors of two devices, as a GPU does,
 * so that it shows which ones were left on the CPU. What comes from it is zeros. Where it has no
 * kernel, others take its place that ask for the same shapes on the same device.
 */
final class OnMeta extends ComputeDevice {
  OnMeta() {
    super("meta");
  }

  @Override
  Tensor toHost(Tensor here) {
    if (!here.is_meta()) {
      throw new IllegalStateException("it lies on the host already");
    }
    return torch.zeros(here.sizes().vec().get());
  }

  @Override
  Tensor norm(Tensor x, TensorOptional weight, TensorOptional bias) {
    Tensor scaled = x.mul(weight.get());
    return bias.has_value() ? scaled.add(bias.get()) : scaled;
  }

  private static Tensor sum(Tensor rows) {
    return rows.sum(new long[] {0}, true, new ScalarTypeOptional());
  }

  @Override
  Tensor rows(Tensor matrix, Tensor index) {
    return index.to(ScalarType.Float).unsqueeze(index.dim()).mul(sum(matrix));
  }

  @Override
  Tensor scattered(long count, Tensor index, Tensor rows) {
    return empty(count, rows.size(1)).add(sum(rows(rows, index)));
  }

  @Override
  Tensor attention(
      Tensor queries, Tensor keys, Tensor values, TensorOptional mask, boolean causal) {
    Tensor scores = queries.matmul(keys.transpose(2, 3));
    return (mask.has_value() ? scores.add(mask.get()) : scores).matmul(values);
  }
}
