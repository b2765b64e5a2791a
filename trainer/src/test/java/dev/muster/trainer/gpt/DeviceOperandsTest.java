package dev.muster.trainer.gpt;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.catchThrowable;

import dev.muster.collectives.Communicator;
import dev.muster.collectives.Groups;
import dev.muster.collectives.local.LocalGroups;
import dev.muster.trainer.ParallelGroups;
import dev.muster.trainer.RankCoordinates;
import dev.muster.trainer.ShardIndex;
import dev.muster.trainer.device.TransferredBytes;
import dev.muster.trainer.optimizer.AdamW;
import dev.muster.trainer.optimizer.ReplicaIndex;
import dev.muster.trainer.optimizer.ZeroOptimizer;
import dev.muster.trainer.settings.Settings;
import dev.muster.trainer.text.Windows;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.stream.Stream;
import org.bytedeco.javacpp.PointerScope;
import org.bytedeco.pytorch.Tensor;
import org.bytedeco.pytorch.global.torch;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

@Tag("slow")
@Tag("gate")
class DeviceOperandsTest {
  private static final int CONTEXT = 8;

  private static Settings settings(String more) {
    var settings = new TreeMap<String, String>();
    for (var each :
        ("layers=3 heads=4 width=16 device=cpu context=" + CONTEXT + " " + more).split(" ")) {
      settings.put(each.split("=")[0], each.split("=")[1]);
    }
    return new Settings(settings);
  }

  /** What one rank moves in a pass and an evaluation. */
  private static TransferredBytes pass(
      Settings settings, String cut, Communicator all, ComputeDevice processor) {
    var config = GptConfig.from(settings);
    var own = new ShardIndex(all.rank(), all.worldSize());
    var seat =
        new RankCoordinates(
            cut.startsWith("tp") ? own : ShardIndex.ALL,
            cut.equals("pp") ? own : ShardIndex.ALL,
            cut.equals("cp") ? own : ShardIndex.ALL,
            cut.equals("ep") ? own : ShardIndex.ALL,
            1,
            cut.equals("tp-sp"));
    var alone = all.sub(List.of(all.rank()));
    var groups =
        new ParallelGroups(
            all,
            cut.startsWith("tp") ? all : alone,
            cut.equals("pp") ? all : alone,
            cut.equals("cp") ? all : alone,
            cut.equals("ep") ? all : alone,
            all,
            alone,
            alone);
    var adamW = new AdamW(AdamW.Config.from(settings, 1e-3, 1, 10));
    try (var optimizer =
            new ZeroOptimizer(adamW, 0, GptStage.part(config, seat), ReplicaIndex.ONE, 1);
        var stage =
            new GptStage(
                config, seat, optimizer, 2, GptStage.room(config, seat).least(), processor)) {
      optimizer.joined(all, alone, alone);
      stage.joined(groups);
      optimizer.begin();
      var windows = new Windows(new byte[4 * CONTEXT + 1], CONTEXT);
      stage.gradients(windows, new long[] {0, 1}, 2, 1);
      stage.complete();
      final var moved = stage.moved();
      stage.nats(windows, new long[] {2}, 1);
      return moved;
    }
  }

  private static List<TransferredBytes> pass(
      String more, String cut, int ranks, ComputeDevice processor) throws Exception {
    var groups = new LocalGroups();
    var spec = new Groups.Spec(Path.of("memory"), "dp", 1, ranks, 0, 1 << 20);
    try (var threads = Executors.newFixedThreadPool(ranks)) {
      var all = new ArrayList<Callable<TransferredBytes>>();
      for (int rank = 0; rank < ranks; rank++) {
        int own = rank;
        all.add(() -> {
          try (var communicator = groups.join(spec, own)) {
            try {
              return pass(settings(more), cut, communicator, processor);
            } catch (RuntimeException | Error e) {
              communicator.abort("a rank failed: " + e);
              throw e;
            }
          }
        });
      }
      var moved = new ArrayList<TransferredBytes>();
      for (var rank : threads.invokeAll(all)) {
        moved.add(rank.get());
      }
      return moved;
    }
  }

  @ParameterizedTest
  @CsvSource({
    "'biases=yes',tp,1",
    "'biases=yes',tp,2",
    "'biases=yes',pp,2",
    "'biases=yes',cp,2",
    "'family=palm',tp,2",
    "'biases=yes',tp-sp,2",
    "'family=palm',cp,2",
    "'embeddings=untied activation=swiglu',pp,2",
    "'experts=4',ep,2",
    "'experts=4 family=palm',tp,2",
    "'sparse-attention=1 sparse-block=2',tp,1",
    "'sparse-attention=1 sparse-block=2 attention=multi-query',cp,2"
  })
  void givenADeviceApartFromTheHost_whenAPassIsMade_thenAllOperandsLieThere(
      String more, String cut, int ranks) {
    assertThatCode(() -> pass(more, cut, ranks, new OnMeta())).doesNotThrowAnyException();
  }

  /** What the test above sees if there is something to see. */
  @Test
  void givenAnOperandOnTheHost_whenAPassIsMade_thenItIsRefused() {
    NativeLibraries.unpack();
    var meta = new OnMeta();
    var config = GptConfig.from(settings("biases=yes"));
    var operands = List.of("expand.weight", "expand.bias", "contract.weight", "norm1.weight");
    for (var left : Stream.concat(operands.stream(), Stream.of("nothing")).toList()) {
      try (var _ = new PointerScope()) {
        var leaves = new TreeMap<String, Tensor>();
        for (var slot : config.layout().slots()) {
          Tensor leaf = torch.zeros(slot.shape());
          boolean there = !slot.name().equals("blocks.0." + left);
          leaves.put(slot.name(), (there ? meta.here(leaf) : leaf).requires_grad_(true));
        }
        var layers = new Layers(new LeafParameters(leaves), config, meta);
        Tensor x = meta.empty(1, CONTEXT, config.width()).requires_grad_(true);
        var refusal =
            catchThrowable(() -> {
              Tensor out = layers.wide(layers.norm(x, "blocks.0.norm1."), "blocks.0.");
              StagePass.through(out, meta.empty(1, CONTEXT, config.width()));
            });
        assertThat(refusal != null).as(left + ": " + refusal).isEqualTo(operands.contains(left));
      }
    }
  }

  @Test
  void givenTheLeastRoom_whenAPassIsMade_thenBlocksComeForEachUseAndGradientsLeaveOnce()
      throws Exception {
    var config = GptConfig.from(settings("biases=yes"));
    var room =
        GptStage.room(
            config,
            new RankCoordinates(
                ShardIndex.ALL, ShardIndex.ALL, ShardIndex.ALL, ShardIndex.ALL, 1, false));
    var moved = pass("biases=yes", "tp", 1, ComputeDevice.CPU).getFirst();
    // Forward 0 1 2, back 2 1 0, and once more: a block used twice in a row is loaded once.
    assertThat(moved.there()).isEqualTo(room.ends() + (5 + 4) * room.block());
    assertThat(moved.back()).isEqualTo(room.ends() + (3 + 3) * room.block());
  }
}
