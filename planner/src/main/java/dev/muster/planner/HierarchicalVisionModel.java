package dev.muster.planner;

import java.util.List;

/**
 * A model for pictures whose layers grow wider and have fewer patches with each stage, as Swin's
 * do. Plans know layers of one kind: as many of them, with the same weights and operations in all.
 *
 * @param width the width of the first stage; each next one is twice as wide
 * @param layers the number of layers in each stage
 * @param patches along a side of the picture in the first stage; each next one has half as many
 * @param kinds the number of image classes
 */
record HierarchicalVisionModel(int width, List<Integer> layers, int patches, int kinds) {
  private static final int HEAD = 32;
  private static final int MATRICES = 12; // of a layer, times the square of its width
  private static final int JOINING = 8; // what makes one patch of four, likewise

  TransformerSpec card(String name) {
    int count = layers.stream().mapToInt(Integer::intValue).sum();
    double squares = 0; // of the widths of all layers
    double tokens = 0;
    double joins = 0;
    for (int stage = 0; stage < layers.size(); stage++) {
      double square = Math.pow((double) width * (1 << stage), 2);
      double side = (double) patches / (1 << stage);
      squares += layers.get(stage) * square;
      tokens += layers.get(stage) * square * side * side;
      joins += stage < layers.size() - 1 ? square : 0;
    }
    int heads = Math.max(1, (int) Math.round(Math.sqrt(squares / count) / HEAD));
    double hidden = heads * (double) HEAD;
    double weights = (MATRICES * squares + JOINING * joins) / count;
    return new TransformerSpec(
        name,
        count,
        heads * HEAD,
        heads,
        HEAD,
        heads,
        (int) Math.round((weights - 4 * hidden * hidden) / (2 * hidden)),
        false,
        kinds,
        (int) Math.round(tokens / squares),
        true,
        1,
        1,
        0);
  }
}
