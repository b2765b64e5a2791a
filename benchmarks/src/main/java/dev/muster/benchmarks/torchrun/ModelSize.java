package dev.muster.benchmarks.torchrun;

import java.util.Arrays;
import java.util.Optional;

/** The models of {@code sized.py}: stacks of {@code Linear(2048, 2048)}. */
public enum ModelSize {
  SMALL("13M", 3, 95),
  MEDIUM("126M", 30, 15),
  LARGE("300M", 72, 15);

  private final String label;
  private final int layers;
  private final int firstKillStep;

  ModelSize(String label, int layers, int firstKillStep) {
    this.firstKillStep = firstKillStep;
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

  /**
   * Halfway between two checkpoints, where torchrun loses as much as it does on average. Most steps
   * before it must come after the launcher's own start, because they are timed.
   */
  public int firstKillStep() {
    return firstKillStep;
  }
}
