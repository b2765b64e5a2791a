package dev.muster.state.storage;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Keeps each name, shape and box of one manifest in memory once. All shards repeat the names and
 * shapes, and all layers repeat the boxes, so an entry then takes a tenth of the memory. Any
 * thread.
 */
final class SharedValues {
  private final Map<Object, Object> values = new ConcurrentHashMap<>();

  /** Returns an equal entry. */
  Manifest.Tensor of(Manifest.Tensor tensor) {
    return new Manifest.Tensor(
        shared(tensor.name()),
        tensor.dtype(),
        shared(tensor.shape()),
        shared(tensor.box()),
        tensor.offset());
  }

  @SuppressWarnings("unchecked") // A value is its own key.
  private <T> T shared(T value) {
    return (T) values.computeIfAbsent(value, first -> first);
  }
}
