package dev.muster.trainer;

import static java.lang.foreign.ValueLayout.JAVA_BYTE;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;
import static org.assertj.core.api.Assertions.withinPercentage;

import dev.muster.collectives.Communicator;
import dev.muster.collectives.ForwardingCommunicator;
import dev.muster.collectives.GroupRevokedException;
import dev.muster.collectives.Groups;
import dev.muster.collectives.local.LocalGroups;
import dev.muster.protocol.topology.Mesh;
import dev.muster.trainer.Training.Outcome;
import dev.muster.trainer.settings.InvalidSettingException;
import dev.muster.worker.Trainer;
import java.lang.foreign.MemorySegment;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** A GPT of which each rank holds a part trains as one in one piece does. */
@Tag("slow")
class PartTrainingTest {
  private static final int STEPS = 50;
  private static final int FEW = 12;
  private static final Map<Map<String, String>, Outcome> WHOLE = new HashMap<>();

  @TempDir Path folder;

  /** At a rate at which plain data parallelism keeps to one process, too. */
  static TreeMap<String, String> settings(String... more) {
    var settings =
        new TreeMap<>(
            Map.of(
                "layers",
                "3",
                "heads",
                "4",
                "width",
                "32",
                "context",
                "16",
                "batch",
                "8",
                "learning-rate",
                "0.001",
                "device",
                "cpu",
                "evaluation-windows",
                "100"));
    for (int at = 0; at < more.length; at += 2) {
      settings.put(more[at], more[at + 1]);
    }
    return settings;
  }

  /** As the runtime lays a group out. */
  static Communicator laidOut(Communicator all, String mesh) {
    var topology = Mesh.parse(mesh).of(all.worldSize());
    return new ForwardingCommunicator(all) {
      @Override
      public Communicator sub(String... axes) {
        return inner.sub(topology.group(rank(), axes).ranks());
      }
    };
  }

  /**
   * Virtual ones cost nothing while they wait. But they share native threads, each of which knows
   * whether PyTorch makes a graph, and sparse attention changes that for a while.
   */
  private static ExecutorService threads(Map<String, String> settings, int worldSize) {
    return settings.containsKey("sparse-attention")
        ? Executors.newFixedThreadPool(worldSize)
        : Executors.newVirtualThreadPerTaskExecutor();
  }

  private static List<Outcome> train(Map<String, String> settings, int worldSize, int steps)
      throws Exception {
    var groups = new LocalGroups();
    long bytes = ReferenceTrainers.describe(settings).sharedBytesPerRank();
    var spec = new Groups.Spec(Path.of("memory"), "dp", 1, worldSize, 0, bytes);
    var mesh = settings.getOrDefault("mesh", "dp");
    return Training.run(
        threads(settings, worldSize),
        rank -> laidOut(groups.join(spec, rank), mesh),
        settings,
        worldSize,
        steps);
  }

  /** Returns the outcome of training in one process. */
  private static Outcome whole(Map<String, String> settings) throws Exception {
    if (!WHOLE.containsKey(settings)) {
      WHOLE.put(settings, train(settings, 1, STEPS).getFirst());
    }
    return WHOLE.get(settings);
  }

  @ParameterizedTest
  @CsvSource({
    "'dp,tp=2',0,2",
    "'dp,cp=2',0,2",
    "'dp,pp=2',0,2",
    "dp,1,3",
    "'dp,pp=2,tp=2',0,8",
    "'dp,pp=2,tp=2',1,8",
    "'dp,pp=2,tp=2',2,8",
    "'dp,pp=2,tp=2',3,8",
    "'dp,pp=2,cp=2',3,8",
    "dp,2,3",
    "dp,3,3"
  })
  void givenALayout_whenTrained_thenEachLossIsThatOfOneProcess(String mesh, int zero, int worldSize)
      throws Exception {
    var whole = whole(settings());
    var parts =
        train(settings("mesh", mesh, "zero", "" + zero, "micro-batches", "2"), worldSize, STEPS);
    for (var rank : parts) {
      sameLosses(rank.losses(), whole.losses());
    }
    assertThat(parts.getFirst().heldOutLoss())
        .isCloseTo(whole.heldOutLoss(), withinPercentage(0.01));
    assertThat(whole.losses().getLast()).isLessThan(whole.losses().getFirst());
  }

  @ParameterizedTest
  @CsvSource({
    "'dp,pp=2',0,2,'layers=4 stage-chunks=2 micro-batches=4'",
    "'dp,pp=2',3,4,'layers=4 stage-chunks=2 micro-batches=4'",
    "'dp,ep=2',0,2,'experts=4'",
    "'dp,pp=2,tp=2',0,4,'sequence-parallel=yes'",
    "'dp,ep=2',1,4,'experts=4 expert-choices=1 expert-capacity=1.25'",
    "'dp,ep=2,tp=2',3,8,'experts=2'",
    "'dp,pp=2',0,2,'experts=2'",
    "'dp,pp=2,cp=2,tp=2',0,8,'family=palm'"
  })
  void givenChunksExpertsOrPalm_whenTrained_thenEachLossIsThatOfOneProcess(
      String mesh, int zero, int worldSize, String more) throws Exception {
    var settings = settings(more.split("[ =]"));
    settings.putIfAbsent("micro-batches", "2");
    var whole = new TreeMap<>(settings);
    whole.remove("stage-chunks");
    settings.put("mesh", mesh);
    settings.put("zero", "" + zero);
    for (var rank : train(settings, worldSize, STEPS)) {
      sameLosses(rank.losses(), whole(whole).losses());
    }
  }

  /** A few steps show what a layout gets wrong of them, if they are long from the start. */
  @ParameterizedTest
  @CsvSource({
    "'dp,tp=2',0,2,'activation=swiglu'",
    "'dp,tp=2',0,2,'blocks=parallel'",
    "'dp,tp=2',0,2,'attention=multi-query'",
    "'dp,cp=2',0,2,'positions=rotary'",
    "'dp,pp=2',0,2,'embeddings=untied'",
    "'dp,tp=2',0,2,'biases=no'",
    "'dp,pp=2,tp=2',3,8,'family=palm embeddings=untied biases=yes'",
    "'dp,ep=2,tp=2',0,4,'family=palm experts=4'",
    "'dp,tp=4',0,4,'sequence-parallel=yes'",
    "'dp,cp=2,tp=2',3,8,'sequence-parallel=yes family=palm'",
    "'dp,ep=2,tp=2',2,4,'sequence-parallel=yes experts=4'",
    "'dp,pp=2,tp=2',0,4,'sequence-parallel=yes batch=7 sparse-attention=1 sparse-block=4'",
    "'dp,tp=2',0,2,'sequence-parallel=yes device-memory=0.1'",
    "dp,1,2,'optimizer=wsam'",
    "'dp,pp=2,tp=2',0,8,'optimizer=wsam'",
    "'dp,ep=2',3,4,'optimizer=wsam experts=4'",
    "'dp,pp=2',0,2,'optimizer=adaml l21=0.001'",
    "'dp,pp=2,cp=2,tp=2',0,8,'sparse-attention=1 sparse-block=4'",
    "'dp,pp=2,tp=2',3,8,'family=palm sparse-attention=2 sparse-block=2'",
    "dp,0,2,'sparse-attention=1 sparse-block=4 sparse-first=0'",
    "'dp,pp=2',1,4,'optimizer=wsam device-memory=0.17'",
    "'dp,cp=2',2,4,'family=palm sparse-attention=2 sparse-block=2 device-memory=0.18'"
  })
  void givenAStyleOrAnOptimizer_whenTrained_thenEachLossIsThatOfOneProcess(
      String mesh, int zero, int worldSize, String more) throws Exception {
    var settings = settings(more.split("[ =]"));
    settings.putAll(Map.of("micro-batches", "2", "warmup-steps", "3"));
    settings.remove("evaluation-windows");
    var alone = new TreeMap<>(settings);
    alone.remove("device-memory");
    var whole = train(alone, 1, FEW).getFirst();
    settings.put("mesh", mesh);
    settings.put("zero", "" + zero);
    for (var rank : train(settings, worldSize, FEW)) {
      sameLosses(rank.losses(), whole.losses());
    }
  }

  /** The refusal of too little says what would do. */
  private static Map<String, String> withTheLeastRoom(Map<String, String> settings) {
    var least = new TreeMap<>(settings);
    least.put("device-memory", "0");
    var refusal = catchThrowable(() -> ReferenceTrainers.describe(least)).getMessage();
    least.put("device-memory", refusal.replaceAll(".*set device-memory=([0-9.]+),.*", "$1"));
    return least;
  }

  @ParameterizedTest
  @CsvSource({
    "dp,0,1,''",
    "'dp,pp=2,tp=2',0,4,'layers=4 stage-chunks=2 micro-batches=4'",
    "'dp,ep=2',3,4,'experts=4'"
  })
  void givenTheLeastRoomOnADevice_whenTrained_thenEachLossIsThatOfOneProcess(
      String mesh, int zero, int worldSize, String more) throws Exception {
    var settings = settings(more.isEmpty() ? new String[0] : more.split("[ =]"));
    var whole = new TreeMap<>(settings);
    whole.remove("stage-chunks");
    settings.put("mesh", mesh);
    settings.put("zero", "" + zero);
    for (var rank : train(withTheLeastRoom(settings), worldSize, STEPS)) {
      sameLosses(rank.losses(), whole(whole).losses());
    }
  }

  /** All go back to a snapshot, and what lies on their devices is of a later step. */
  @Test
  void givenARankLostInAPass_whenAllGoBack_thenEachLossIsThatOfOneProcess() throws Exception {
    var settings = withTheLeastRoom(settings("mesh", "dp,tp=2", "micro-batches", "2"));
    var groups = new LocalGroups();
    try (var threads = Executors.newVirtualThreadPerTaskExecutor()) {
      var ranks = new ArrayList<Callable<List<Double>>>();
      for (int rank = 0; rank < 2; rank++) {
        int own = rank;
        ranks.add(() -> goneBack(settings, groups, own));
      }
      for (var losses : threads.invokeAll(ranks)) {
        sameLosses(losses.get(), whole(settings()).losses());
      }
    }
  }

  private static List<Double> goneBack(Map<String, String> settings, Groups groups, int rank) {
    var losses = new ArrayList<Double>();
    try (var trainer = ReferenceTrainers.create(settings, Training.SEED)) {
      trainer.place(rank, 2);
      steps(trainer, join(groups, 1, rank), 2, losses);
      var snapshot = trainer.state().stream().map(t -> t.memory().toArray(JAVA_BYTE)).toList();
      steps(trainer, join(groups, 2, rank), 4, losses);
      var cut = join(groups, 3, rank);
      var lost =
          new ForwardingCommunicator(cut) {
            @Override
            public Communicator sub(String... axes) {
              var some = inner.sub(axes);
              return rank() == 0 || some.worldSize() == 1 ? some : RevokingCommunicator.of(some, 9);
            }
          };
      assertThatThrownBy(() -> steps(trainer, lost, 5, losses))
          .isInstanceOf(GroupRevokedException.class);
      for (int tensor = 0; tensor < snapshot.size(); tensor++) {
        var memory = trainer.state().get(tensor).memory();
        memory.copyFrom(MemorySegment.ofArray(snapshot.get(tensor)));
      }
      losses.subList(2, losses.size()).clear();
      steps(trainer, join(groups, 4, rank), FEW, losses);
    }
    return losses;
  }

  private static Communicator join(Groups groups, int generation, int rank) {
    var spec = new Groups.Spec(Path.of("memory"), "dp", generation, 2, 0, 1 << 20);
    return laidOut(groups.join(spec, rank), "dp,tp=2");
  }

  private static void steps(Trainer trainer, Communicator group, int last, List<Double> losses) {
    try (group) {
      trainer.joined(group);
      while (losses.size() < last) {
        losses.add(Training.step(trainer, group, losses.size() + 1L));
      }
    }
  }

  private static void sameLosses(List<Double> actual, List<Double> expected) {
    for (int step = 0; step < actual.size(); step++) {
      assertThat(actual.get(step))
          .as("step %d", step + 1)
          .isCloseTo(expected.get(step), withinPercentage(0.001));
    }
  }

  /** Where to give and to take wait for the other side. */
  @Test
  void givenStagesInSharedMemory_whenTrained_thenEachLossIsThatOfOneProcess() throws Exception {
    var settings = settings("mesh", "dp,pp=2", "micro-batches", "3");
    var parts =
        Training.run(
            Executors.newFixedThreadPool(2),
            rank -> laidOut(Training.join(folder, settings, 2, rank), "dp,pp=2"),
            settings,
            2,
            5);
    sameLosses(parts.getFirst().losses(), whole(settings()).losses());
  }

  @Test
  void givenLayoutsThatDoNotFit_whenDescribed_thenASentenceSaysWhatWould() {
    assertThatThrownBy(() -> ReferenceTrainers.describe(settings("mesh", "dp,tp=3")))
        .isInstanceOf(InvalidSettingException.class)
        .hasMessageContaining("4 heads cannot be cut equally by tp=3; 2 or 4 would do");
    assertThatThrownBy(() -> ReferenceTrainers.describe(settings("mesh", "dp,pp=8")))
        .hasMessageContaining("3 layers are too few for pp=8");
    assertThatThrownBy(() -> ReferenceTrainers.describe(settings("mesh", "dp,cp=3")))
        .hasMessageContaining("choose a context that is a multiple of 3");
    var odd = settings("mesh", "dp,tp=4", "context", "18", "sequence-parallel", "yes");
    assertThatThrownBy(() -> ReferenceTrainers.describe(odd))
        .hasMessageContaining("choose a context that is a multiple of 4");
    assertThatThrownBy(
            () -> ReferenceTrainers.describe(settings("mesh", "dp,cp=2", "sparse-attention", "1")))
        .hasMessageContaining("2 ranks share each sequence: context=16; set context=32 or")
        .hasMessageContaining("sparse-block=8");
    assertThatThrownBy(() -> ReferenceTrainers.describe(settings("mesh", "dp,ep=2")))
        .hasMessageContaining("add -Dmuster.worker.settings.experts=4");
    assertThatThrownBy(
            () -> ReferenceTrainers.describe(settings("mesh", "dp,ep=2", "experts", "5")))
        .hasMessageContaining("5 experts cannot be cut equally by ep=2; 1 or 5 would do");
    assertThatThrownBy(
            () -> ReferenceTrainers.describe(settings("mesh", "dp,pp=2", "stage-chunks", "2")))
        .hasMessageContaining("3 layers are too few for 2 stages of 2 chunks");
    assertThatThrownBy(
            () -> ReferenceTrainers.describe(settings("positions", "rotary", "width", "36")))
        .hasMessageContaining("set width=40 or positions=learned");
    assertThatThrownBy(() -> ReferenceTrainers.describe(Map.of("model", "mlp", "mesh", "dp,tp=2")))
        .hasMessageContaining("take model=gpt");
    assertThatThrownBy(() -> ReferenceTrainers.describe(Map.of("model", "mlp", "zero", "2")))
        .hasMessageContaining("take zero=1 or model=gpt");
    assertThatThrownBy(() -> ReferenceTrainers.describe(settings("device-memory", "0.1")))
        .hasMessageContaining("do not fit: device-memory=0.1; set device-memory=0.17, or more");
    assertThatThrownBy(
            () -> ReferenceTrainers.describe(settings("device-memory", "1", "compress", "9")))
        .hasMessageContaining("device-memory does not go with compress=9");
    var small = Map.of("model", "mlp", "zero", "1", "optimizer", "wsam");
    assertThatThrownBy(() -> ReferenceTrainers.describe(small))
        .hasMessageContaining("leave zero out or take model=gpt");
  }
}
