package dev.muster.master.health;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.master.health.NodeHealthChecks.Findings;
import dev.muster.master.health.NodeHealthChecks.Pair;
import dev.muster.master.health.NodeHealthChecks.Trial;
import dev.muster.master.health.NodeHealthChecks.Work;
import dev.muster.protocol.NodeId;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class NodeHealthChecksTest {
  private static final long MS = 1_000_000;

  private final Fleet fleet = new Fleet();

  private static NodeId node(int number) {
    return new NodeId("n" + number);
  }

  /** Nodes as they are, and what trials of them come to. */
  private static final class Fleet {
    private final Set<NodeId> mute = new HashSet<>();
    private final Set<NodeId> wrong = new HashSet<>();
    private final Set<NodeId> unreachable = new HashSet<>();
    private final Map<NodeId, Double> slow = new HashMap<>();
    private final Map<NodeId, Double> slowLink = new HashMap<>();
    private final Set<Pair> apart = new HashSet<>();
    private int rounds;

    Findings find(int nodes) {
      return find(nodes, 0);
    }

    Findings find(int nodes, long knownWorkNs) {
      var trials =
          new NodeHealthChecks(
              IntStream.range(0, nodes).mapToObj(n -> node(n)).toList(), knownWorkNs);
      for (var pairs = trials.next(); !pairs.isEmpty(); pairs = trials.next()) {
        rounds++;
        var busy = new HashSet<NodeId>();
        for (var pair : pairs) {
          assertThat(busy.add(pair.one()) && busy.add(pair.other())).as("one at a time").isTrue();
          trials.tried(trial(pair));
        }
      }
      return trials.findings();
    }

    private Trial trial(Pair pair) {
      var works = new TreeMap<NodeId, Work>();
      for (var node : List.of(pair.one(), pair.other())) {
        if (!mute.contains(node)) {
          long ns = (long) (100 * MS * slow.getOrDefault(node, 1.0));
          works.put(node, new Work(ns, !wrong.contains(node)));
        }
      }
      boolean reached =
          works.size() == 2
              && !unreachable.contains(pair.one())
              && !unreachable.contains(pair.other())
              && !apart.contains(pair);
      double link =
          Math.max(
              slowLink.getOrDefault(pair.one(), 1.0), slowLink.getOrDefault(pair.other(), 1.0));
      return new Trial(pair, works, reached ? (long) (20 * MS * link) : 0);
    }
  }

  @Test
  void givenHealthyNodes_whenTried_thenOneRoundIsEnough() {
    assertThat(fleet.find(8).allWell()).isTrue();
    assertThat(fleet.rounds).isEqualTo(1);
  }

  @Test
  void givenAnOddNumber_whenTried_thenTheLastOneIsTriedInASecondRound() {
    fleet.unreachable.add(node(4));
    assertThat(fleet.find(5).broken().keySet()).containsExactly(node(4));
    assertThat(fleet.rounds).isGreaterThan(1);
  }

  @Test
  void givenANodeThatReachesNobody_whenTried_thenItsPartnerIsNotBlamed() {
    fleet.unreachable.add(node(1));
    var findings = fleet.find(4);
    assertThat(findings.broken().keySet()).containsExactly(node(1));
    assertThat(findings.apart()).isEmpty();
  }

  @Test
  void givenANodeThatComputesWrongly_whenTried_thenItIsBrokenThoughItsNetworkIsWell() {
    fleet.wrong.add(node(2));
    assertThat(fleet.find(4).broken().keySet()).containsExactly(node(2));
  }

  /**
   * DLRover's rule sees none: each pair of both rounds holds a slow one, and so does the median.
   */
  @Test
  void givenHalfOfFourNodesSlow_whenTried_thenJustTheseAreNamed() {
    fleet.slow.put(node(0), 3.0);
    fleet.slow.put(node(2), 3.0);
    var findings = fleet.find(4);
    assertThat(findings.slow()).containsOnlyKeys(node(0), node(2));
    assertThat(findings.slow().get(node(2)))
        .isEqualTo(new NodeHealthChecks.Slowness(false, 300 * MS, 100 * MS));
    assertThat(findings.broken()).isEmpty();
  }

  /** Its code was not compiled yet, or another program ran. */
  @Test
  void givenANodeThatWasSlowOnce_whenTriedAgain_thenItIsNot() {
    for (int nodes : new int[] {2, 3, 6}) {
      var trials =
          new NodeHealthChecks(IntStream.range(0, nodes).mapToObj(n -> node(n)).toList(), 0);
      int rounds = 0;
      for (var pairs = trials.next(); !pairs.isEmpty(); pairs = trials.next()) {
        rounds++;
        for (var pair : pairs) {
          long first = rounds == 1 ? 500 * MS : 100 * MS;
          var fast = new Work(100 * MS, true);
          var works = Map.of(pair.one(), fast, pair.other(), new Work(first, true));
          trials.tried(new Trial(pair, works, 20 * MS));
        }
      }
      assertThat(trials.findings().slow()).as("nodes=%d", nodes).isEmpty();
    }
  }

  @Test
  void givenAllNodesSlow_whenItIsKnownWhatTheyTookBefore_thenTheyAreNamed() {
    IntStream.range(0, 4).forEach(n -> fleet.slow.put(node(n), 2.0));
    assertThat(fleet.find(4).slow()).isEmpty();
    assertThat(fleet.find(4, 100 * MS).slow()).hasSize(4);
  }

  @Test
  void givenASlowLink_whenTried_thenThePartnerThatItHeldUpIsCleared() {
    fleet.slowLink.put(node(3), 10.0);
    assertThat(fleet.find(6).slow()).containsOnlyKeys(node(3));
  }

  @Test
  void givenTwoThatDoNotReachEachOther_whenTried_thenThePairIsNamedAndNobodyIsBroken() {
    fleet.apart.add(new Pair(node(0), node(1)));
    var findings = fleet.find(6);
    assertThat(findings.apart()).containsExactly(new Pair(node(0), node(1)));
    assertThat(findings.broken()).isEmpty();
  }

  @Test
  void givenTwoNodesAlone_whenTheyFail_thenNobodyIsBlamed() {
    fleet.apart.add(new Pair(node(0), node(1)));
    var findings = fleet.find(2);
    assertThat(findings.apart()).hasSize(1);
    assertThat(findings.broken()).isEmpty();
  }

  @Test
  void givenNodesThatTrain_whenANewcomerFailsWithOne_thenItIsTheNewcomersFault() {
    var trials = new NodeHealthChecks(List.of(node(5)), List.of(node(0), node(1)), 100 * MS);
    for (var pairs = trials.next(); !pairs.isEmpty(); pairs = trials.next()) {
      for (var pair : pairs) {
        trials.tried(new Trial(pair, Map.of(node(5), new Work(100 * MS, true)), 0));
      }
    }
    assertThat(trials.findings().broken())
        .containsExactly(Map.entry(node(5), NodeHealthChecks.Flaw.UNREACHED));
  }

  @Test
  void givenThousands_whenTried_thenOneRoundIsEnoughForThem() {
    assertThat(fleet.find(12_500).allWell()).isTrue();
  }

  @Test
  void givenRandomFleets_whenAFewAreBrokenOrSlow_thenExactlyTheseAreFound() {
    for (int seed = 0; seed < 2_000; seed++) {
      var random = new Random(seed);
      var drawn = new Fleet();
      int size = 6 + random.nextInt(40);
      var broken = new HashSet<NodeId>();
      for (int i = 0; i < size / 6; i++) {
        var bad = node(random.nextInt(size));
        broken.add(bad);
        List.of(drawn.mute, drawn.wrong, drawn.unreachable).get(random.nextInt(3)).add(bad);
      }
      var slow = new HashSet<NodeId>();
      for (int i = 0; i < size / 3; i++) {
        var late = node(random.nextInt(size));
        if (!broken.contains(late)) {
          slow.add(late);
          drawn.slow.put(late, 1.6 + random.nextDouble());
        }
      }
      var findings = drawn.find(size);
      assertThat(findings.broken().keySet()).as("seed=%d", seed).isEqualTo(broken);
      assertThat(findings.slow().keySet()).as("seed=%d", seed).isEqualTo(slow);
      assertThat(findings.apart()).as("seed=%d", seed).isEmpty();
      assertThat(drawn.rounds).as("seed=%d", seed).isLessThanOrEqualTo(NodeHealthChecks.ROUNDS);
    }
  }
}
