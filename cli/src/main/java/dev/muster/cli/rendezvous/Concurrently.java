package dev.muster.cli.rendezvous;

import java.util.List;
import java.util.function.Function;
import java.util.stream.Gatherers;

/** Waits for many slow answers at once, so that one slow read delays no other. */
final class Concurrently {
  private static final int AT_ONCE = 256;

  private Concurrently() {}

  /** Returns the results in the order of the inputs. */
  static <T, R> List<R> map(List<T> inputs, Function<T, R> slow) {
    return inputs.size() < 2
        ? inputs.stream().map(slow).toList()
        : inputs.stream().gather(Gatherers.mapConcurrent(AT_ONCE, slow)).toList();
  }
}
