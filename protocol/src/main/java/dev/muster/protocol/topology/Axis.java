package dev.muster.protocol.topology;

import java.util.regex.Pattern;

/**
 * One way in which ranks differ: by the slice of a tensor, the share of a batch, or the layers that
 * they hold.
 *
 * @param name such as {@code tp}
 * @param size how many parts there are; 1: no difference
 */
public record Axis(String name, int size) {
  private static final Pattern NAME = Pattern.compile("[A-Za-z][A-Za-z0-9_-]*");

  /** Checks both. */
  public Axis {
    if (!NAME.matcher(name).matches()) {
      throw new IllegalArgumentException(
          "an axis needs a name of letters, digits, - and _: name=" + name);
    }
    if (size < 1) {
      throw new IllegalArgumentException(
          "the size of an axis must be at least 1: axis=" + name + " size=" + size);
    }
  }

  @Override
  public String toString() {
    return name + size;
  }
}
