package dev.muster.worker.runtime;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.collectives.Buffer;
import dev.muster.collectives.Communicator;
import dev.muster.collectives.Groups;
import dev.muster.collectives.local.LocalGroups;
import dev.muster.collectives.shared.SharedMemoryGroups;
import dev.muster.protocol.topology.Mesh;
import java.lang.foreign.ValueLayout;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What a trainer gets of the layout that its job names. */
class LayoutTest {
  private static final Map<String, String> SETTINGS = Map.of(Mesh.SETTING, "pp=2,dp,tp=2");

  @TempDir private Path directory;

  private Groups.Spec spec(int worldSize) {
    return new Groups.Spec(directory, "dp", 1, worldSize, 0, 1 << 20);
  }

  private static float sum(Communicator group, float own) {
    var word = Buffer.float32(group.allocate(4));
    word.memory().set(ValueLayout.JAVA_FLOAT, 0, own);
    group.allReduce(word);
    return word.memory().get(ValueLayout.JAVA_FLOAT, 0);
  }

  @Test
  void givenALayout_whenAskedForAxes_thenEachRankHasItsNeighboursAlongThem() throws Exception {
    var groups = new LocalGroups();
    var layout = Layout.of(SETTINGS, (mesh, all, _) -> new MeshCommunicator(all, mesh));
    try (var threads = Executors.newCachedThreadPool()) {
      var ranks =
          IntStream.range(0, 8)
              .<Callable<Void>>mapToObj(rank ->
                  () -> {
                    var all = layout.over(groups.join(spec(8), rank), spec(8), null);
                    var tp = all.sub("tp");
                    assertThat(tp.group()).isEqualTo("tp");
                    assertThat(tp.rank()).isEqualTo(rank % 2);
                    assertThat(sum(tp, rank)).isEqualTo(rank / 2 * 4 + 1);
                    assertThat(sum(all.sub("pp"), rank)).isEqualTo(2 * (rank % 4) + 4);
                    assertThat(sum(all.sub("dp", "tp"), 1)).isEqualTo(4);
                    assertThat(all.sub().worldSize()).isEqualTo(1);
                    assertThatThrownBy(() -> all.sub("ep"))
                        .hasMessage("no such axis: ep; this layout has tp, dp, pp");
                    return null;
                  })
              .toList();
      for (Future<Void> rank : threads.invokeAll(ranks)) {
        rank.get();
      }
    }
  }

  @Test
  void givenARehearsal_whenATrainerAsksForAxes_thenTheirGroupsHaveTheTrueSize() {
    var groups = new SharedMemoryGroups();
    var layout =
        Layout.of(SETTINGS, (mesh, all, spec) -> new WarmUpLayout(all, mesh, groups, spec));
    var spec = spec(Ensemble.WORLD_SIZE);
    try (var all = layout.over(Ensemble.join(groups, spec, 0), spec, null)) {
      var tp = all.sub("tp");
      assertThat(tp.worldSize()).isEqualTo(2);
      assertThat(all.sub("tp")).isSameAs(tp);
      assertThat(sum(tp, 3)).isEqualTo(3);
    }
    assertThat(directory).isEmptyDirectory();
  }

  @Test
  void givenNoLayout_whenAskedForAxes_thenItSaysHowToNameOne() {
    var all = Layout.of(Map.of(), null).over(new LocalGroups().join(spec(1), 0), spec(1), null);
    assertThatThrownBy(() -> all.sub("tp")).hasMessageContaining("--mesh dp,tp=2");
  }
}
