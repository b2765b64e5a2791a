package dev.muster.worker.runtime;

import static dev.muster.worker.runtime.GlitchingTrainer.add;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;

import dev.muster.collectives.GroupRevokedException;
import dev.muster.collectives.Groups;
import dev.muster.collectives.local.LocalGroups;
import dev.muster.protocol.job.TrainingChecks;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.local.FromWorker.Anomaly;
import dev.muster.protocol.local.ToWorker;
import dev.muster.worker.BadBatchException;
import dev.muster.worker.Connection;
import dev.muster.worker.Muster;
import dev.muster.worker.runtime.GlitchingTrainer.Glitch;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import org.assertj.core.groups.Tuple;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The checks in worker threads, with the test as their master. */
@Tag("slow")
@Tag("gate")
class SilentFailuresTest {
  private static final int STEPS = 150;
  private static final Glitch NONE = (_, _) -> {};

  @TempDir Path folder;

  private static Glitch once(long step, Consumer<GlitchingTrainer> damage) {
    var done = new AtomicBoolean();
    return always(
        step,
        trainer -> {
          if (!done.getAndSet(true)) {
            damage.accept(trainer);
          }
        });
  }

  private static Glitch always(long step, Consumer<GlitchingTrainer> damage) {
    return (trainer, at) -> {
      if (at == step) {
        damage.accept(trainer);
      }
    };
  }

  private static Tuple found(String kind, long step, long soundStep, Integer... ranks) {
    return tuple(kind, step, soundStep, List.of(ranks));
  }

  private String undisturbed(int world) throws Exception {
    try (var run = new Run(world, true, NONE)) {
      run.checks.clear();
      return run.finish();
    }
  }

  @Test
  void givenSoundRanks_whenAllChecksRun_thenNothingIsFoundAndNoBitChanges() throws Exception {
    try (var run = new Run(3, true, NONE)) {
      run.checks.putAll(Map.of("recompute-every", "7", "loss-spike", "skip", "replicas", "5"));
      assertThat(run.finish()).isEqualTo(undisturbed(3));
      assertThat(run.found).isEmpty();
      assertThat(run.notes).isEmpty();
    }
  }

  @Test
  void givenGradientBuckets_whenChecked_thenOnlyPassesAddCollectives() throws Exception {
    try (var run = new Run(2, true, NONE)) {
      run.finish();
      // The join, the opening, the first step, two passes, the last step, and the list of shards.
      assertThat(run.calls.get()).isEqualTo(2 * STEPS + 7);
    }
  }

  @Test
  void givenKillsAtRandomCalls_whenChecked_thenNothingIsFoundAndNoBitChanges() throws Exception {
    var digests = new ArrayList<String>();
    for (int seed = 0; seed < 3; seed++) {
      var random = new SplittableRandom(seed);
      var strikes = new ArrayList<Drill.Strike>();
      for (int generation = 1; generation <= 3 * seed; generation++) {
        int call = random.nextInt(16);
        strikes.add(new Drill.Strike(generation, call % 3, call, false, Drill.Kind.KILL));
      }
      var own = Files.createTempDirectory(folder, "");
      try (var drill = new Drill(own, new LocalGroups(), 30, true, strikes, "seed=" + seed)) {
        digests.add(drill.run(3, Map.of("replicas", "2", "gradients", "true")).digest());
      }
    }
    assertThat(digests).containsOnly(digests.getFirst());
  }

  @Test
  void givenWrongWeight_whenItsSliceWasJustHashed_thenTheNextPassNamesTheMinority()
      throws Exception {
    try (var run = new Run(3, true, once(10, t -> add(t.weights, 1e-3f)))) {
      run.untilFound();
      assertThat(run.found).containsExactly(found("replicas-differ", 101, 1, 1));
      run.revoke();
      run.agent.tell("n/0", new ToWorker.SaveLast(1, 0, 1));
      assertThat(run.until(FromWorker.LastSaved.class).problem()).contains("differ");
    }
  }

  @Test
  void givenWrongShard_whenItsStateIsSaved_thenItsTwoHoldersDifferBeforeThat() throws Exception {
    try (var run = new Run(4, true, once(10, t -> add(t.shard, 1)))) {
      run.saveEvery = 4;
      run.untilFound();
      assertThat(run.found).containsExactly(found("replicas-differ", 12, 8));
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void givenTwoReplicas_whenTheStepsAreRedone_thenTheWrongOneIsBlamed(boolean taints)
      throws Exception {
    try (var run = new Run(2, true, once(140, t -> add(taints ? t.weights : t.extra, 0.1f)))) {
      run.untilFound();
      run.revoke();
      assertThat(run.finish()).isEqualTo(undisturbed(2));
      assertThat(run.found)
          .containsExactly(
              found("replicas-differ", STEPS, 51), found("device-wrong", STEPS, STEPS, 1));
    }
  }

  @Test
  void givenTwoReplicas_whenOneLagsBehindTheReport_thenTheWrongOneIsStillBlamed() throws Exception {
    try (var run = new Run(2, true, once(140, t -> add(t.weights, 0.1f)))) {
      run.lag = new Lag();
      run.untilFound();
      run.revoke();
      run.finish();
      assertThat(run.found)
          .containsExactly(
              found("replicas-differ", STEPS, 51), found("device-wrong", STEPS, STEPS, 1));
    }
  }

  @Test
  void givenWrongSurvivor_whenGroupForms_thenItIsFoundBeforeStateIsCopied() throws Exception {
    Glitch glitch =
        always(
            10,
            trainer -> {
              add(trainer.weights, 1);
              throw new BadBatchException("sample 7 is truncated");
            });
    try (var run = new Run(4, true, glitch)) {
      run.checks.put("bad-batches", "1");
      run.untilFound();
      run.revoke();
      run.form(9, 1, List.of(3));
      run.until(Anomaly.class);
      assertThat(run.found)
          .containsExactly(found("batch-skipped", 10, 9, 1), found("replicas-differ", 9, 1, 1));
      assertThat(run.agent.page("n/3").appliedStep()).isEqualTo(9);
    }
  }

  @Test
  void givenTensorThatIsEachRanksOwn_whenCompared_thenItIsOnlyMentioned() throws Exception {
    try (var run = new Run(2, true, (trainer, _) -> add(trainer.extra, 1))) {
      run.finish();
      assertThat(run.found).isEmpty();
      assertThat(run.notes).singleElement().asString().startsWith("extra differed");
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void givenWrongGradients_whenReplayed_thenTheRankIsBlamedAndNoBitChanges(boolean bucketed)
      throws Exception {
    var huge = once(20, t -> add(t.gradient, 1e4f));
    var notFinite =
        once(
            30,
            trainer -> {
              add(trainer.gradient, Float.NaN);
              trainer.loss = Float.NaN; // The trainer throws on all ranks.
            });
    Glitch both =
        (trainer, step) -> {
          huge.in(trainer, step);
          notFinite.in(trainer, step);
        };
    try (var run = new Run(3, bucketed, both)) {
      assertThat(run.finish()).isEqualTo(undisturbed(3));
      assertThat(run.found)
          .containsExactly(found("device-wrong", 20, 20, 1), found("device-wrong", 30, 30, 1));
    }
  }

  @Test
  void givenGradientsThatStayInfinite_whenReplayed_thenTheyAreConfirmedEverMoreRarely()
      throws Exception {
    try (var run = new Run(2, false, always(120, t -> add(t.gradient, Float.POSITIVE_INFINITY)))) {
      run.finish();
      assertThat(run.found.getFirst()).isEqualTo(found("step-confirmed", 120, 120, 1));
      assertThat(run.found).hasSizeBetween(2, 6);
    }
  }

  @Test
  void givenHugeWeight_whenItsGradientsRepeat_thenTheReplicaIsFoundBeforeTheUpdate()
      throws Exception {
    try (var run = new Run(3, true, once(20, t -> add(t.weights, 1e30f)))) {
      run.untilFound();
      assertThat(run.found).containsExactly(found("replicas-differ", 20, 1, 1));
    }
  }

  @Test
  void givenOtherGradientsInEveryReplay_whenExamined_thenTheStepDoesNotCommit() throws Exception {
    var factor = new AtomicInteger(1000);
    try (var run =
        new Run(2, true, always(20, t -> add(t.gradient, factor.updateAndGet(f -> 9 * f))))) {
      run.untilFound();
      assertThat(run.found).containsExactly(found("device-wrong", 20, 19, 1));
      assertThat(run.agent.page("n/0").appliedStep()).isEqualTo(19);
    }
  }

  @Test
  void givenSmallErrorOnce_whenRecomputed_thenTheRankIsBlamedAndNoBitChanges() throws Exception {
    try (var run = new Run(2, true, once(20, t -> add(t.gradient, 1e-4f)))) {
      run.checks.put("recompute-every", "10");
      assertThat(run.finish()).isEqualTo(undisturbed(2));
      assertThat(run.found).containsExactly(found("device-wrong", 20, 20, 1));
    }
  }

  @Test
  void givenSmallErrorEveryTime_whenRecomputed_thenThirdRankDecides() throws Exception {
    try (var run = new Run(3, true, always(20, t -> add(t.gradient, 1e-4f)))) {
      run.checks.put("recompute-every", "10");
      run.untilFound();
      assertThat(run.found).containsExactly(found("device-wrong", 20, 10, 1));
    }
  }

  @Test
  void givenLossSpike_whenEachRuleApplies_thenItIsToldSkippedOrNotCommitted() throws Exception {
    for (var rule : List.of("go-on", "skip", "back")) {
      try (var run = new Run(2, true, always(100, t -> t.loss += 50))) {
        run.checks.put("loss-spike", rule);
        boolean skips = rule.equals("skip");
        if (rule.equals("back")) {
          run.untilFound();
          assertThat(run.agent.page("n/1").appliedStep()).isEqualTo(99);
        } else {
          assertThat(run.finish().equals(undisturbed(2))).isEqualTo(!skips);
        }
        assertThat(run.found)
            .containsExactly(found(skips ? "update-skipped" : "loss-spike", 100, 99));
      }
    }
  }

  /**
   * The slowest rank 1 that there can be in the first group: it returns from a call only once rank
   * 0 has begun the next, and fails in it if the group ends first.
   */
  private static final class Lag {
    private int begun; // calls of rank 0
    private boolean revoked;

    synchronized void at(Groups.Spec spec, int rank, int call, boolean after) {
      if (spec.generation() != 1 || !spec.group().equals("dp")) {
        return;
      }
      if (rank == 0) {
        begun = call;
        notifyAll();
      }
      while (rank == 1 && after && begun <= call) {
        if (revoked) {
          throw new GroupRevokedException(spec.group(), spec.generation(), "test");
        }
        try {
          wait();
        } catch (InterruptedException e) {
          throw new AssertionError(e);
        }
      }
    }

    synchronized void revoke() {
      revoked = true;
      notifyAll();
    }
  }

  /** Workers of which rank 1 has the glitch. */
  private final class Run implements AutoCloseable {
    private final Map<String, String> checks = new HashMap<>(TrainingChecks.DEFAULT.toMap());
    private final List<Tuple> found = new ArrayList<>();
    private final List<String> notes = new ArrayList<>();
    private final AtomicInteger calls = new AtomicInteger(); // of rank 0
    private final LocalGroups groups = new LocalGroups();
    private final List<Thread> threads = new ArrayList<>();
    private final FakeAgent agent;
    private volatile Lag lag; // null: none
    private int saveEvery;
    private long generation;

    Run(int world, boolean bucketed, Glitch glitch) throws Exception {
      agent = new FakeAgent(Files.createTempDirectory(folder, ""), STEPS, 11);
      var counted =
          new FaultyGroups(
              groups,
              (spec, rank, call, after) -> {
                calls.addAndGet(spec.group().equals("dp") && rank == 0 && !after ? 1 : 0);
                if (lag != null) {
                  lag.at(spec, rank, call, after);
                }
              });
      for (int rank = 0; rank < world; rank++) {
        var connection = new Connection(agent.socket(), "n/" + rank, "token");
        var own = rank == 1 ? glitch : NONE;
        Runnable worker =
            () -> Muster.train((_, _) -> new GlitchingTrainer(bucketed, own), connection, counted);
        threads.add(Thread.ofPlatform().daemon().start(worker));
      }
      all(FromWorker.Ready.class);
    }

    void form(long startStep, int source, List<Integer> needState) {
      generation++;
      int world = threads.size();
      for (int r = 0; r < world; r++) {
        var form =
            new ToWorker.Form(
                generation,
                r,
                world,
                r,
                startStep,
                source,
                needState,
                null,
                0,
                r == 0 ? saveEvery : 0,
                0,
                1,
                null,
                null,
                null,
                null,
                null,
                null,
                null);
        agent.tell("n/" + r, form.checking(checks));
      }
    }

    /** Trains from the start to the end, and returns the least digest. */
    String finish() throws InterruptedException {
      form(0, -1, List.of());
      return all(FromWorker.Finished.class).stream()
          .map(FromWorker.Finished::parametersDigest)
          .sorted()
          .findFirst()
          .orElseThrow();
    }

    void untilFound() throws InterruptedException {
      form(0, -1, List.of());
      until(Anomaly.class);
    }

    void revoke() throws InterruptedException {
      endGroup();
      tellAll(new ToWorker.Revoke(generation, "test"));
      all(FromWorker.Left.class);
    }

    private void endGroup() {
      var spec = new Groups.Spec(agent.folder, "dp", generation, threads.size(), 0, 1 << 20);
      try (var monitor = groups.monitor(spec)) {
        monitor.revoke("test");
      }
      if (lag != null) {
        lag.revoke();
      }
    }

    private void tellAll(ToWorker order) {
      IntStream.range(0, threads.size()).forEach(rank -> agent.tell("n/" + rank, order));
    }

    private <T> List<T> all(Class<T> type) throws InterruptedException {
      var messages = new ArrayList<T>();
      while (messages.size() < threads.size()) {
        messages.add(until(type));
      }
      return messages;
    }

    <T> T until(Class<T> type) throws InterruptedException {
      while (true) {
        var message = agent.next("found=" + found).message();
        switch (message) {
          case FromWorker.Failed failed -> throw new AssertionError(failed.error());
          case FromWorker.Tuned note -> notes.add(note.text());
          case Anomaly a -> {
            var seen = tuple(a.kind(), a.step(), a.soundStep(), a.ranks());
            if (!found.contains(seen)) { // A rank that waits repeats its report.
              found.add(seen);
            }
          }
          case FromWorker.Finished _ when type == Anomaly.class ->
              throw new AssertionError("nothing was found");
          case null, default -> {}
        }
        if (type.isInstance(message)) {
          return type.cast(message);
        }
      }
    }

    @Override
    public void close() throws IOException {
      tellAll(new ToWorker.Stop("done"));
      try {
        for (var thread : threads) {
          thread.join();
        }
      } catch (InterruptedException e) {
        throw new AssertionError(e);
      }
      agent.close();
    }
  }
}
