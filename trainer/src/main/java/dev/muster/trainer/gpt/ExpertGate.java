package dev.muster.trainer.gpt;

import static java.lang.foreign.ValueLayout.JAVA_FLOAT;

import dev.muster.trainer.gpt.Routing.Overflow;
import dev.muster.trainer.gpt.Routing.Route;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import org.bytedeco.pytorch.Scalar;
import org.bytedeco.pytorch.ScalarTypeOptional;
import org.bytedeco.pytorch.Tensor;
import org.bytedeco.pytorch.global.torch;
import org.bytedeco.pytorch.global.torch.ScalarType;

/**
 * Which experts compute the bytes of a pass, and what their word weighs. Each window is routed by
 * itself, so that a batch may be cut in any way between windows.
 */
final class ExpertGate {
  /** Weighs little beside the loss, and keeps experts from being left alone (Fedus et al. 2021). */
  private static final double BALANCE = 0.01;

  private static final double LEAST = 1e-9;

  /** {@code float32[bytes, experts]}: 0 where an expert is not asked. */
  final Tensor weights;

  /** What crowded experts add to the loss, summed over all bytes; a scalar. */
  final Tensor crowding;

  /** By expert, then by byte; {@code token} counts over all windows. */
  final List<Route> routes = new ArrayList<>();

  private final ComputeDevice processor;
  private final int experts;

  /**
   * Asks for the way of each byte.
   *
   * @param x {@code float32[bytes, width]}
   * @param matrix {@code float32[experts, width]}
   */
  ExpertGate(GptConfig config, ComputeDevice processor, Tensor x, Tensor matrix) {
    this.processor = processor;
    this.experts = config.experts().count();
    Tensor scores = torch.softmax(torch.linear(x, matrix), 1);
    int bytes = (int) x.size(0);
    float[] mask = new float[bytes * experts];
    float[] crowds = new float[bytes * experts];
    float[] known = Torch.memory(processor.toHost(scores.detach())).toArray(JAVA_FLOAT);
    for (int from = 0; from < bytes; from += config.context()) {
      route(config, from, window(known, from, config.context()), mask, crowds);
    }
    routes.sort(Comparator.comparingInt(Route::expert).thenComparingInt(Route::token));
    Tensor asked = scores.mul(constant(mask));
    boolean several = config.experts().choices() > 1;
    this.weights = several ? asked.div(total(asked)) : asked;
    this.crowding = scores.mul(constant(crowds)).sum();
  }

  private static Tensor total(Tensor asked) {
    return asked.sum(new long[] {1}, true, new ScalarTypeOptional()).add(new Scalar(LEAST));
  }

  private Tensor constant(float[] values) {
    return processor.here(torch.tensor(values).view(-1, experts));
  }

  private double[][] window(float[] scores, int from, int bytes) {
    double[][] window = new double[bytes][experts];
    for (int i = 0; i < bytes * experts; i++) {
      window[i / experts][i % experts] = scores[from * experts + i];
    }
    return window;
  }

  private void route(GptConfig config, int from, double[][] scores, float[] mask, float[] crowds) {
    var wanted = config.experts();
    var overflow = wanted.capacity() == 0 ? Overflow.NONE : Overflow.BY_SCORE;
    for (var route : Routing.of(scores, wanted.choices(), wanted.capacity(), overflow).kept()) {
      int token = from + route.token();
      routes.add(new Route(token, route.expert(), route.place()));
      mask[token * experts + route.expert()] = 1;
    }
    double[] shares = Routing.shares(scores, wanted.choices());
    for (int i = 0; i < scores.length * experts; i++) {
      crowds[from * experts + i] = (float) (BALANCE * experts * shares[i % experts]);
    }
  }

  /** Bytes that each expert computes. */
  long[] counts() {
    long[] counts = new long[experts];
    routes.forEach(route -> counts[route.expert()]++);
    return counts;
  }

  /** Places of these routes' bytes. */
  Tensor bytes(List<Route> some) {
    return index(processor, some.stream().mapToLong(Route::token).toArray());
  }

  /**
   * What the word of these routes' experts weighs, {@code float32[routes, 1]}.
   *
   * @param weights as {@link #weights}
   */
  Tensor weights(Tensor weights, List<Route> some) {
    long[] places = some.stream().mapToLong(r -> (long) r.token() * experts + r.expert()).toArray();
    return processor.rows(weights.reshape(-1, 1), index(processor, places));
  }

  static Tensor index(ComputeDevice processor, long[] places) {
    return processor.here(torch.tensor(places).to(ScalarType.Long));
  }
}
