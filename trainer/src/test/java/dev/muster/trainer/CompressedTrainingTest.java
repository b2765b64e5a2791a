package dev.muster.trainer;

import static java.lang.foreign.ValueLayout.JAVA_BYTE;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.within;

import dev.muster.collectives.Groups;
import dev.muster.collectives.local.LocalGroups;
import dev.muster.trainer.Training.Outcome;
import dev.muster.trainer.Training.Saved;
import dev.muster.worker.Trainer;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** With compress=N: ranks exchange signs after N steps, and training goes on much the same. */
@Tag("slow")
class CompressedTrainingTest {
  private static final int AFTER = 20;
  private static final int STEPS = 60;
  private static final int RANKS = 3;

  @TempDir Path folder;

  private static Map<String, String> settings(String... more) {
    var settings = new TreeMap<>(LanguageModelTrainerTest.tiny("mlp"));
    settings.put("learning-rate", "0.003");
    for (int i = 0; i < more.length; i += 2) {
      settings.put(more[i], more[i + 1]);
    }
    return settings;
  }

  private Path fresh(String name) throws IOException {
    return Files.createDirectory(folder.resolve(name));
  }

  private static double mean(List<Double> losses, int from) {
    return losses.subList(from, losses.size()).stream().mapToDouble(l -> l).average().orElseThrow();
  }

  @Test
  void givenCompression_whenTrained_thenTheFirstStepsAreExactAndTheLossFallsAsWithout()
      throws Exception {
    var plain = Training.run(fresh("plain"), settings(), RANKS, STEPS);
    var compressed = Training.run(fresh("few"), settings("compress", "" + AFTER), RANKS, STEPS);
    var expected = plain.getFirst().losses();
    var losses = compressed.getFirst().losses();
    assertThat(losses.subList(0, AFTER + 1)).isEqualTo(expected.subList(0, AFTER + 1));
    assertThat(losses.getLast()).isNotEqualTo(expected.getLast());
    assertThat(mean(losses, STEPS - 10)).isCloseTo(mean(expected, STEPS - 10), within(0.1));
    assertThat(mean(losses, STEPS - 10)).isLessThan(mean(losses.subList(0, 10), 0) - 0.5);
    for (Outcome rank : compressed) {
      assertThat(rank.losses()).isEqualTo(losses);
    }
  }

  /** What was left out is part of the state: those that go on from it make the same steps. */
  @Test
  void givenTheStateOfAllRanks_whenOthersGoOn_thenTheyHaveTheBitsOfTheUndisturbedRun()
      throws Exception {
    var groups = new LocalGroups();
    var settings = settings("compress", "2", "compress-ranks", "7");
    var undisturbed = play(groups, 1, settings, List.of(), 1, 8);
    var half = play(groups, 2, settings, List.of(), 1, 5);
    var rest = play(groups, 3, settings, half, 6, 8);
    for (int rank = 0; rank < RANKS; rank++) {
      assertThat(rest.get(rank)).usingRecursiveComparison().isEqualTo(undisturbed.get(rank));
    }
    assertThat(half.getFirst()).anyMatch(tensor -> tensor.name().equals("compress.ranks"));
  }

  private static List<List<Saved>> play(
      Groups groups,
      long generation,
      Map<String, String> settings,
      List<List<Saved>> states,
      int from,
      int to)
      throws Exception {
    var spec = new Groups.Spec(Path.of("memory"), "dp", generation, RANKS, 0, 1 << 20);
    var ranks = new ArrayList<Callable<List<Saved>>>();
    for (int rank = 0; rank < RANKS; rank++) {
      int own = rank;
      ranks.add(() -> {
        try (var communicator = groups.join(spec, own);
            Trainer trainer = ReferenceTrainers.create(settings, 42)) {
          trainer.place(own, RANKS);
          for (int i = 0; !states.isEmpty() && i < trainer.state().size(); i++) {
            byte[] bytes = states.get(own).get(i).bytes();
            MemorySegment.copy(
                bytes, 0, trainer.state().get(i).memory(), JAVA_BYTE, 0, bytes.length);
          }
          trainer.joined(communicator);
          for (int step = from; step <= to; step++) {
            Training.step(trainer, communicator, step);
          }
          return Saved.of(trainer);
        }
      });
    }
    try (var threads = Executors.newFixedThreadPool(RANKS)) {
      var saved = new ArrayList<List<Saved>>();
      for (var rank : threads.invokeAll(ranks)) {
        saved.add(rank.get());
      }
      return saved;
    }
  }

  @Test
  void givenAStepThatIsCutShort_whenComputed_thenTheStateIsUntouched() {
    var spec = new Groups.Spec(Path.of("memory"), "dp", 1, 1, 0, 1 << 20);
    try (var alone = new LocalGroups().join(spec, 0);
        Trainer trainer = ReferenceTrainers.create(settings("compress", "1"), 42)) {
      trainer.joined(alone);
      for (int step = 1; step <= 3; step++) {
        Training.step(trainer, alone, step);
      }
      byte[] before = Training.bytes(trainer);
      trainer.compute(new dev.muster.worker.Step(4, 0, new long[] {1, 2, 3}, 3, 42, alone));
      assertThat(Training.bytes(trainer)).isEqualTo(before);
    }
  }

  @Test
  void givenWhatCannotBeCompressed_whenRead_thenItIsRefused() {
    for (var other : List.of("zero=1", "optimizer=agd", "optimizer=wsam")) {
      var words = other.split("=");
      assertThatThrownBy(
              () -> ReferenceTrainers.describe(settings("compress", "5", words[0], words[1])))
          .as(other)
          .hasMessageContaining("compress=5");
    }
  }
}
