package dev.muster.trainer.optimizer;

/**
 * What {@link UpdateRule#ADAML} makes zero which does not pay. Each weighs as much for elements
 * with small gradients as for others.
 *
 * @param single on the absolute value of each element
 * @param rows on the norm of each row of a matrix, over the root of its length
 */
public record Penalties(double single, double rows) {
  public static final Penalties NONE = new Penalties(0, 0);
}
