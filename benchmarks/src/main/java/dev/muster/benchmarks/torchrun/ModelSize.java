package dev.muster.benchmarks.torchrun;

import java.util.Arrays;
import java.util.Optional;

/** The models of {@code sized.py}: stacks of {@code Linear(2048, 2048)}. */
public enum ModelSize {
  SMALL("13M", 3),
  MEDIUM("126M", 30),
  LARGE("300M", 72);

  private final String label;
  private final int layers;

  ModelSize(String label, int layers) {
    this.label = label;
    this.layers = layers;
  }

  /** Finds a size by its number of parameters, such as {@code 126M}. */
  public static Optional<ModelSize> of(String label) {
    return Arrays.stream(values()).filter(size -> size.label.equalsIgnoreCase(label)).findFirst();
  }

  /** The number of parameters, as it is typed. */
  public String label() {
    return label;
  }

  /** The number of linear layers. */
  public int layers() {
    return layers;
  }
}
