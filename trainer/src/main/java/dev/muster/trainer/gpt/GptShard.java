package dev.muster.trainer.gpt;

import dev.muster.protocol.topology.Stages;
import dev.muster.trainer.RankCoordinates;
import dev.muster.trainer.ShardIndex;
import dev.muster.trainer.optimizer.Layout;
import dev.muster.trainer.optimizer.ModelShardLayout;
import dev.muster.trainer.optimizer.ModelShardLayout.Slice;
import dev.muster.trainer.optimizer.ModelShardLayout.Unit;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.stream.IntStream;

/**
 * What a rank holds of a GPT in parts (Shoeybi et al. 2019, section 3): the matrices that widen a
 * block are cut by their outputs, whole heads of attention together, those that narrow it again by
 * their inputs, the bytes' vectors by bytes. Vectors of the width are on all ranks of a stage, and
 * so are the keys and values that all heads share. The bytes' vectors may serve the first stage and
 * the last, which both hold them then.
 */
final class GptShard {
  private final GptConfig config;
  private final RankCoordinates seat;
  private final List<Slice> slices = new ArrayList<>();

  private GptShard(GptConfig config, RankCoordinates seat) {
    this.config = config;
    this.seat = seat;
  }

  static ModelShardLayout of(GptConfig config, RankCoordinates seat) {
    var part = new GptShard(config, seat);
    config.layout().slots().stream().filter(part::has).forEach(part::add);
    return ModelShardLayout.of(part.slices);
  }

  /** Blocks of a chunk of a stage, from the first to before the last. */
  static int[] blocks(GptConfig config, RankCoordinates seat, int chunk) {
    var cuts = Stages.uniform(config.layers(), seat.stages() * seat.chunks());
    int part = chunk * seat.stages() + seat.stage();
    return new int[] {cuts.get(part), cuts.get(part + 1)};
  }

  private boolean has(Layout.Slot slot) {
    var name = slot.name();
    int block = block(name);
    if (block != Unit.ENDS) {
      return IntStream.range(0, seat.chunks())
          .mapToObj(chunk -> blocks(config, seat, chunk))
          .anyMatch(own -> block >= own[0] && block < own[1]);
    }
    return switch (name) {
      case "embedding.weight" -> seat.first() || seat.last() && config.style().tied();
      case "position.weight" -> seat.first();
      default -> seat.last();
    };
  }

  private static Unit unit(Layout.Slot slot) {
    return new Unit(block(slot.name()), slot.name().contains(".experts."));
  }

  /** Which one a parameter is of; {@link Unit#ENDS}: none. */
  static int block(String name) {
    boolean inBlock = name.startsWith("blocks.");
    return inBlock ? Integer.parseInt(name.substring(7, name.indexOf('.', 7))) : Unit.ENDS;
  }

  private void add(Layout.Slot slot) {
    var name = slot.name();
    long width = config.width();
    if (name.equals("embedding.weight")) {
      cut(slot, slot.shape(), 0, seat.first());
    } else if (name.equals("output.weight")) {
      cut(slot, slot.shape(), 0, true);
    } else if (name.contains(".experts.")) {
      experts(slot, name.endsWith("expand.weight"));
    } else if (!seat.matrix().cut() && !seat.layers().cut()) {
      whole(slot); // with the shape that a model in one piece has
    } else if (name.endsWith("attention.weight")) {
      cut(slot, new long[] {3, width, width}, 1, true);
    } else if (name.endsWith("attention.bias")) {
      cut(slot, new long[] {3, width}, 1, true);
    } else if (name.endsWith("expand.weight") && config.style().gated()) {
      cut(slot, new long[] {2, 4 * width, width}, 1, true);
    } else if (name.endsWith("expand.bias") && config.style().gated()) {
      cut(slot, new long[] {2, 4 * width}, 1, true);
    } else if (name.contains("expand.") || name.contains("queries.")) {
      cut(slot, slot.shape(), 0, true);
    } else if (name.endsWith("projection.weight") || name.endsWith("contract.weight")) {
      cut(slot, slot.shape(), 1, true);
    } else {
      whole(slot);
    }
  }

  private void add(Layout.Slot slot, long[] shape, long[][] box, boolean counted) {
    boolean all = Arrays.deepEquals(box, all(shape));
    boolean everywhere = all && !seat.layers().cut();
    slices.add(new Slice(slot, shape, box, everywhere, counted, unit(slot)));
  }

  private void cut(Layout.Slot slot, long[] shape, int side, boolean counted) {
    long[][] box = all(shape);
    box[side] = part(shape[side], seat.matrix());
    add(slot, shape, box, counted);
  }

  /** Whole experts go to the ranks that share them; their matrices are cut as others. */
  private void experts(Layout.Slot slot, boolean widens) {
    long width = config.width();
    boolean halves = widens && config.style().gated() && seat.matrix().cut();
    long[] shape = halves ? new long[] {slot.shape()[0], 2, 4 * width, width} : slot.shape();
    int side = widens && !halves ? 1 : 2;
    long[][] box = all(shape);
    box[0] = part(shape[0], seat.experts());
    box[side] = part(shape[side], seat.matrix());
    add(slot, shape, box, true);
  }

  private static long[] part(long extent, ShardIndex share) {
    long each = extent / share.of();
    return new long[] {share.own() * each, (share.own() + 1) * each};
  }

  private void whole(Layout.Slot slot) {
    add(slot, slot.shape(), all(slot.shape()), seat.matrix().own() == 0);
  }

  private static long[][] all(long[] shape) {
    var box = new long[shape.length][];
    for (int side = 0; side < shape.length; side++) {
      box[side] = new long[] {0, shape[side]};
    }
    return box;
  }
}
