package dev.muster.master.health;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.master.health.DeadHostDetector.Question;
import dev.muster.master.health.DeadHostDetector.Seen;
import dev.muster.master.health.DeadHostDetector.Verdict;
import dev.muster.protocol.NodeId;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("slow")
@Tag("gate")
class DeadHostDetectorTest {
  private static final long MS = 1_000_000;
  private static final long SILENCE_NS = 600 * MS;

  private final DeadHostDetector witnesses = new DeadHostDetector(SILENCE_NS);
  private final TreeMap<NodeId, Seen> nodes = new TreeMap<>();
  private final Set<NodeId> silent = new HashSet<>();
  private long nowNs;

  private static NodeId node(String name) {
    return new NodeId(name);
  }

  private void hosts(String... names) {
    for (var name : names) {
      nodes.put(node(name), new Seen(node(name), name, name + ":1", nowNs));
    }
  }

  /** Time in which all nodes but the silent ones are heard of. */
  private List<Question> passes(long ms) {
    nowNs += ms * MS;
    nodes.replaceAll((id, seen) ->
        silent.contains(id) ? seen : new Seen(id, seen.machine(), seen.door(), nowNs));
    return witnesses.decide(List.copyOf(nodes.values()), nowNs).questions();
  }

  private List<Verdict> answer(List<Question> questions, boolean answered) {
    return questions.stream()
        .map(q -> witnesses.told(q.number(), q.witness(), answered))
        .flatMap(Optional::stream)
        .toList();
  }

  /** All hosts have reached each other. */
  private void know(String... names) {
    hosts(names);
    assertThat(answer(passes(0), true)).as("nobody is silent").isEmpty();
  }

  private List<NodeId> asked(List<Question> questions) {
    return questions.stream().map(Question::witness).toList();
  }

  @Test
  void givenAFleetWithALateNode_whenDecided_thenNotAllAreLookedAtAgainAtOnce() {
    know(IntStream.range(0, 1000).mapToObj(n -> "n" + n).toArray(String[]::new));
    silent.add(node("n0"));
    passes(601);
    assertThat(witnesses.decide(List.copyOf(nodes.values()), nowNs).againNs())
        .hasValue(nowNs + 200 * MS);
  }

  @Test
  void givenACrowdOfLateNodes_whenDecided_thenNobodyIsAskedUntilFewerAreLate() {
    know(IntStream.range(0, 100).mapToObj(n -> "n" + n).toArray(String[]::new));
    nodes.keySet().stream().limit(DeadHostDetector.CROWD + 1).forEach(silent::add);
    assertThat(passes(601)).isEmpty();
    silent.retainAll(Set.of(node("n0")));
    assertThat(passes(1)).hasSize(3).allMatch(question -> question.door().equals("n0:1"));
  }

  @Test
  void givenSeveralHosts_whenOneFallsSilent_thenItIsGoneOnceTwoOthersWereNotAnswered() {
    know("a", "b", "c", "d");
    silent.add(node("b"));
    assertThat(passes(599)).isEmpty();
    var questions = passes(2);
    assertThat(questions).hasSize(3).allMatch(q -> q.door().equals("b:1"));
    assertThat(asked(questions)).doesNotContain(node("b")).doesNotHaveDuplicates();
    assertThat(answer(questions.subList(0, 1), false)).isEmpty();
    var verdict = answer(questions.subList(1, 2), false);
    assertThat(verdict).hasSize(1);
    assertThat(verdict.getFirst().about()).isEqualTo(node("b"));
    assertThat(verdict.getFirst().gone()).isTrue();
    assertThat(verdict.getFirst().by())
        .containsExactlyInAnyOrderElementsOf(asked(questions.subList(0, 2)));
    assertThat(answer(questions.subList(2, 3), false)).as("said once").isEmpty();
  }

  @Test
  void givenASilentNode_whenItsHostAnswersOneOfTwo_thenItLivesAndIsAskedForAgainLater() {
    know("a", "b", "c");
    silent.add(node("b"));
    var questions = passes(601);
    assertThat(answer(questions.subList(0, 1), false)).isEmpty();
    assertThat(answer(questions.subList(1, 2), true))
        .extracting(Verdict::gone)
        .containsExactly(false);
    assertThat(witnesses.answeredTo(node("b"))).containsExactly(questions.get(1).witness());
    assertThat(passes(100)).as("a busy host is not asked all the time").isEmpty();
    assertThat(answer(passes(501), false)).extracting(Verdict::gone).containsExactly(true);
  }

  @Test
  void givenTwoHosts_whenOneFallsSilent_thenTheOtherOneIsEnough() {
    know("a", "b");
    silent.add(node("b"));
    var questions = passes(601);
    assertThat(asked(questions)).containsExactly(node("a"));
    assertThat(answer(questions, false)).extracting(Verdict::gone).containsExactly(true);
  }

  @Test
  void givenAFirewallBetweenAgents_whenANodeIsLate_thenWhoNeverReachedItIsNotAsked() {
    hosts("a", "b", "c");
    answer(passes(0), false);
    silent.add(node("b"));
    assertThat(passes(601)).isEmpty();
  }

  @Test
  void givenTwoNodesOnOneHost_whenTheyFallSilent_thenNeitherSpeaksForTheOther() {
    hosts("a", "b");
    nodes.put(node("c"), new Seen(node("c"), "b", "b:2", nowNs));
    answer(passes(0), true);
    silent.addAll(List.of(node("b"), node("c")));
    assertThat(asked(passes(601))).containsOnly(node("a"));
  }

  @Test
  void givenThreeHosts_whenTwoFallSilentAtOnce_thenTheThirdAloneDoesNotDecide() {
    know("a", "b", "c");
    silent.addAll(List.of(node("b"), node("c")));
    var ofA = passes(601).stream().filter(q -> q.witness().equals(node("a"))).toList();
    assertThat(answer(ofA, false)).as("perhaps it is a that has no network").isEmpty();
    witnesses.lost(node("c"));
    nodes.remove(node("c"));
    assertThat(answer(passes(601), false)).extracting(Verdict::about).containsExactly(node("b"));
  }

  @Test
  void givenFourHosts_whenAWitnessIsLostWithTheFirst_thenTheOtherTwoDecideOnBoth() {
    know("a", "b", "c", "d");
    silent.addAll(List.of(node("b"), node("c")));
    var living = passes(601).stream().filter(q -> !silent.contains(q.witness())).toList();
    assertThat(answer(living, false))
        .extracting(Verdict::about)
        .containsExactlyInAnyOrder(node("b"), node("c"));
  }

  @Test
  void givenAQuestionOfAFormerMaster_whenItIsAnswered_thenItMeansNothing() {
    witnesses.masterStarted(1);
    know("a", "b", "c");
    silent.add(node("b"));
    final var old = passes(601);
    witnesses.masterStarted(2);
    silent.clear();
    passes(0);
    silent.add(node("c"));
    var questions = passes(601);
    assertThat(answer(old, false)).isEmpty();
    assertThat(questions).extracting(Question::number).doesNotContainAnyElementsOf(numbers(old));
  }

  private static List<Long> numbers(List<Question> questions) {
    return questions.stream().map(Question::number).toList();
  }

  @Test
  void givenOneHost_whenDecided_thenNobodyLooksAgain() {
    hosts("a");
    nodes.put(node("b"), new Seen(node("b"), "a", "a:2", nowNs));
    assertThat(witnesses.decide(List.copyOf(nodes.values()), nowNs).againNs()).isEmpty();
  }

  @Test
  void givenHealthyNodes_whenDecided_thenTheNextLookIsWhenTheFirstBeatIsLate() {
    know("a", "b");
    nowNs = 100 * MS;
    assertThat(witnesses.decide(List.copyOf(nodes.values()), nowNs).againNs())
        .hasValue(SILENCE_NS + 1);
  }

  /** Hosts die, are late and come back; kernels always tell the truth. */
  @Test
  void givenRandomHistories_whenHostsAreLate_thenOnlyDeadOnesAreGoneAndMostlyWithinASecond() {
    var detected = new ArrayList<Long>();
    for (int seed = 0; seed < 200; seed++) {
      var random = new Random(seed);
      new History(random, 4 + random.nextInt(8), detected).play();
    }
    detected.sort(null);
    assertThat(detected).hasSizeGreaterThan(500);
    assertThat(detected.get(detected.size() / 2)).isLessThan(1_000 * MS);
  }

  private static final class History {
    private final Random random;
    private final List<Long> detected;
    private final DeadHostDetector witnesses = new DeadHostDetector(SILENCE_NS);
    private final TreeMap<NodeId, Seen> nodes = new TreeMap<>();
    private final TreeMap<NodeId, Long> deadSince = new TreeMap<>();
    private final TreeMap<NodeId, Long> busyUntil = new TreeMap<>();
    private long nowNs;

    History(Random random, int count, List<Long> detected) {
      this.random = random;
      this.detected = detected;
      for (int i = 0; i < count; i++) {
        var id = node("n" + i);
        nodes.put(id, new Seen(id, "m" + i, "n" + i + ":1", 0));
      }
    }

    void play() {
      var inAir = new TreeMap<Long, Runnable>();
      for (int i = 0; i < 2_000; i++) {
        nowNs += 25 * MS;
        while (!inAir.isEmpty() && inAir.firstKey() <= nowNs) {
          inAir.pollFirstEntry().getValue().run();
        }
        strike();
        beat();
        for (var q : witnesses.decide(List.copyOf(nodes.values()), nowNs).questions()) {
          var about = node(q.door().substring(0, q.door().indexOf(':')));
          boolean answered = !deadSince.containsKey(about);
          if (!deadSince.containsKey(q.witness())) {
            long doneNs = nowNs + (answered ? MS : 350 * MS) + q.number() % 1000;
            long atNs = Math.max(doneNs, busyUntil.getOrDefault(q.witness(), 0L));
            inAir.put(atNs, () -> told(q, answered));
          }
        }
      }
    }

    private void strike() {
      var ids = List.copyOf(nodes.keySet());
      if (ids.size() > 2 && deadSince.isEmpty() && random.nextInt(100) == 0 && nowNs > 500 * MS) {
        deadSince.put(ids.get(random.nextInt(ids.size())), nowNs);
      }
      if (random.nextInt(50) == 0) {
        busyUntil.put(ids.get(random.nextInt(ids.size())), nowNs + random.nextInt(3_000) * MS);
      }
    }

    private void beat() {
      nodes.replaceAll((id, seen) ->
          deadSince.containsKey(id) || busyUntil.getOrDefault(id, 0L) > nowNs
              ? seen
              : new Seen(id, seen.machine(), seen.door(), nowNs - nowNs % (500 * MS)));
    }

    private void told(Question question, boolean answered) {
      witnesses
          .told(question.number(), question.witness(), answered)
          .filter(Verdict::gone)
          .ifPresent(verdict -> {
            assertThat(deadSince).as("a busy host was called gone").containsKey(verdict.about());
            detected.add(nowNs - deadSince.remove(verdict.about()));
            nodes.remove(verdict.about());
            witnesses.lost(verdict.about());
          });
    }
  }
}
