package dev.muster.trainer.gpt;

import org.bytedeco.pytorch.Device;
import org.bytedeco.pytorch.DoubleOptional;
import org.bytedeco.pytorch.ScalarTypeOptional;
import org.bytedeco.pytorch.Tensor;
import org.bytedeco.pytorch.TensorOptional;
import org.bytedeco.pytorch.TensorOptions;
import org.bytedeco.pytorch.global.torch;
import org.bytedeco.pytorch.global.torch.ScalarType;

/**
 * What a model computes on: a CPU, whose memory is the host's, or a device with memory of its own.
 * Other ranks and the state are in the host's memory, so whatever comes from there or goes there
 * passes here. On a CPU nothing is copied.
 *
 * <p>Also the operations for which PyTorch's device {@code meta}, on which tensors have shapes but
 * no numbers, has no kernels: a test puts others in their place.
 */
class ComputeDevice {
  /** The CPU. */
  static final ComputeDevice CPU = new ComputeDevice("cpu");

  private static final double EPSILON = 1e-5;

  private final String name;

  /** By PyTorch's name of it. */
  ComputeDevice(String name) {
    this.name = name;
  }

  /**
   * As the setting {@code device} says.
   *
   * @throws IllegalStateException there is none
   */
  static ComputeDevice of(String device) {
    if (device.equals("cpu")) {
      return CPU;
    }
    boolean available = torch.cuda_is_available();
    if (device.equals("cuda") && !available) {
      throw new IllegalStateException(
          "no CUDA device: device=cuda; the native library on the class path finds none, use"
              + " device=auto or device=cpu");
    }
    return available ? new ComputeDevice("cuda") : CPU;
  }

  /** Whether its memory is the host's. */
  final boolean host() {
    return name.equals("cpu");
  }

  /** For people. */
  final String describe() {
    return host() ? "on the CPU" : "on " + name.toUpperCase(java.util.Locale.ROOT);
  }

  final Device device() {
    return new Device(name);
  }

  /** What lies in the host's memory. */
  final Tensor here(Tensor there) {
    return host() ? there : there.to(device(), there.scalar_type());
  }

  /** What lies here, contiguous in the host's memory. */
  Tensor toHost(Tensor here) {
    return (host() ? here : here.cpu()).contiguous();
  }

  /** {@code float32}, of any content. */
  final Tensor empty(long... shape) {
    var options = new TensorOptions(device()).dtype(new ScalarTypeOptional(ScalarType.Float));
    return torch.empty(shape, options, new org.bytedeco.pytorch.MemoryFormatOptional());
  }

  /** Applies layer normalization over the last dimension. */
  Tensor norm(Tensor x, TensorOptional weight, TensorOptional bias) {
    return torch.layer_norm(x, new long[] {x.size(x.dim() - 1)}, weight, bias, EPSILON, false);
  }

  /** Rows of a matrix, in the shape of {@code index}. */
  Tensor rows(Tensor matrix, Tensor index) {
    return index.dim() == 1 ? matrix.index_select(0, index) : torch.embedding(matrix, index);
  }

  /** Adds rows to those of a matrix of zeros. */
  Tensor scattered(long count, Tensor index, Tensor rows) {
    return empty(count, rows.size(1)).zero_().index_add(0, index, rows);
  }

  /**
   * Attention of heads, {@code [batch, heads, time, width of a head]}.
   *
   * @param mask what is added to the scores, or whether they count
   * @param causal without a mask: whether later ones are left out
   */
  Tensor attention(
      Tensor queries, Tensor keys, Tensor values, TensorOptional mask, boolean causal) {
    return torch.scaled_dot_product_attention(
        queries, keys, values, mask, 0.0, causal, new DoubleOptional(), false);
  }
}
