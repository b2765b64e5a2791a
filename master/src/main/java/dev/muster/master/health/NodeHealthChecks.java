package dev.muster.master.health;

import dev.muster.protocol.Median;
import dev.muster.protocol.NodeId;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Stream;

/**
 * Decides which nodes are fit to train, from short health checks in pairs. Each node times matmuls
 * whose results can be verified, and then sums numbers with its partner over the network. So a slow
 * processor is found with any partner; after a failure between two nodes, checks with other
 * partners show which one is at fault. All nodes are checked at once; one round suffices if all
 * pass.
 *
 * <p>Pure: the caller runs the checks and reports their results.
 */
public final class NodeHealthChecks {
  /** As long as something is open, and no longer. */
  public static final int ROUNDS = 4;

  private static final int SLOW_TRIALS = 3; // one alone may have met another program
  private static final double SLOW_WORK = 1.5; // times what a fast node takes
  private static final double SLOW_EXCHANGE = 3; // busy networks differ more
  private static final long FAST_ENOUGH_NS = 50_000_000; // an exchange that no step notices

  /** Two nodes that are tried with each other; in order. */
  public record Pair(NodeId one, NodeId other) {
    /** In whatever order they are named. */
    static Pair of(NodeId a, NodeId b) {
      return a.compareTo(b) < 0 ? new Pair(a, b) : new Pair(b, a);
    }

    private boolean has(NodeId node) {
      return one.equals(node) || other.equals(node);
    }

    private NodeId partnerOf(NodeId node) {
      return one.equals(node) ? other : one;
    }
  }

  /**
   * What a node did by itself.
   *
   * @param right whether its result was
   */
  public record Work(long ns, boolean right) {}

  /**
   * The result of one pair's health check.
   *
   * @param works by node; lacks helpers, and nodes that did not answer
   * @param exchangeNs 0: the nodes did not reach each other, or the sum was wrong
   */
  public record Trial(Pair pair, Map<NodeId, Work> works, long exchangeNs) {}

  /** Why a node cannot train. */
  public enum Flaw {
    /** It said nothing. */
    SILENT,
    /** A result was wrong. */
    WRONG,
    /** It reached none of those whom others reached. */
    UNREACHED
  }

  /**
   * What a slow node takes longer for.
   *
   * @param exchange the sum with another node; otherwise the product
   * @param othersNs the median of the others
   */
  public record Slowness(boolean exchange, long ns, long othersNs) {
    /** How many times as long as the others. */
    public double factor() {
      return ns / (double) Math.max(1, othersNs);
    }
  }

  /** What a product and an exchange take. */
  public record Typical(long workNs, long exchangeNs) {}

  /**
   * What all trials together say.
   *
   * @param apart each of them is well, but not with the other
   */
  public record Findings(Map<NodeId, Flaw> broken, Map<NodeId, Slowness> slow, Set<Pair> apart) {
    /** Returns whether no node has to be excluded or reported. */
    public boolean allWell() {
      return broken.isEmpty() && slow.isEmpty() && apart.isEmpty();
    }
  }

  private final List<NodeId> nodes;
  private final List<NodeId> helpers;
  private final long knownWorkNs;
  private final List<Trial> trials = new ArrayList<>();
  private final Map<NodeId, List<Trial>> byNode = new HashMap<>(); // looked up, never walked
  private int rounds;

  /** Creates the checks with no node tested yet; each node is a partner for the others. */
  public NodeHealthChecks(Collection<NodeId> nodes, long knownWorkNs) {
    this(nodes, List.of(), knownWorkNs);
  }

  /**
   * Creates the checks with no node tested yet.
   *
   * @param helpers are known to be well, and partners only
   * @param knownWorkNs what such a node took before, so that it shows when most have become slow;
   *     0: unknown
   */
  public NodeHealthChecks(Collection<NodeId> nodes, Collection<NodeId> helpers, long knownWorkNs) {
    this.nodes = nodes.stream().sorted().toList();
    this.helpers = helpers.stream().sorted().toList();
    this.knownWorkNs = knownWorkNs;
  }

  /** Returns the pairs to check next, all at once; empty: {@link #findings} are final. */
  public List<Pair> next() {
    if (rounds == ROUNDS) {
      return List.of();
    }
    rounds++;
    var findings = findings();
    var open = new ArrayList<NodeId>();
    var well = new ArrayList<>(helpers);
    for (var node : nodes) {
      if (!findings.broken().containsKey(node)) {
        (isOpen(node, findings) ? open : well).add(node);
      }
    }
    var pairs = new ArrayList<Pair>();
    while (!open.isEmpty()) {
      var node = open.removeFirst();
      var partner = partner(node, well.isEmpty() ? open : well);
      partner = partner == null ? partner(node, open) : partner;
      if (partner == null && findings.slow().containsKey(node)) { // the same one again
        partner = Stream.concat(well.stream(), open.stream()).findFirst().orElse(null);
      }
      if (partner != null) {
        well.remove(partner);
        open.remove(partner);
        pairs.add(Pair.of(node, partner));
      }
    }
    return pairs;
  }

  /** The first one that it was not tried with; null: there is none. */
  private NodeId partner(NodeId node, List<NodeId> among) {
    return among.stream()
        .filter(other -> of(node).stream().noneMatch(trial -> trial.pair().has(other)))
        .findFirst()
        .orElse(null);
  }

  private List<Trial> of(NodeId node) {
    return byNode.getOrDefault(node, List.of());
  }

  /** Whether another trial could tell more of it. */
  private boolean isOpen(NodeId node, Findings findings) {
    return !reaches(node) || findings.slow().containsKey(node) && of(node).size() < SLOW_TRIALS;
  }

  /** Whether it was tried often enough to be called slow. */
  public boolean isSure(NodeId node) {
    return of(node).size() >= SLOW_TRIALS || rounds == ROUNDS;
  }

  private static boolean isSlowExchange(long ns, long fastNs) {
    return ns > Math.max(FAST_ENOUGH_NS, SLOW_EXCHANGE * fastNs);
  }

  /** A trial of the newest round is over. */
  public void tried(Trial trial) {
    trials.add(trial);
    byNode.computeIfAbsent(trial.pair().one(), _ -> new ArrayList<>()).add(trial);
    byNode.computeIfAbsent(trial.pair().other(), _ -> new ArrayList<>()).add(trial);
  }

  /** What the trials so far say. */
  public Findings findings() {
    var broken = new TreeMap<NodeId, Flaw>();
    for (var node : nodes) {
      for (var trial : of(node)) {
        var work = trial.works().get(node);
        if (work == null) {
          broken.putIfAbsent(node, Flaw.SILENT);
        } else if (!work.right()) {
          broken.put(node, Flaw.WRONG);
        }
      }
    }
    var failed = new HashSet<Pair>();
    trials.stream().filter(t -> t.exchangeNs() == 0).forEach(t -> failed.add(t.pair()));
    failed.removeIf(pair -> broken.containsKey(pair.one()) || broken.containsKey(pair.other()));
    for (var worst = worst(failed); worst != null; worst = worst(failed)) {
      var blamed = worst;
      broken.put(blamed, Flaw.UNREACHED);
      failed.removeIf(pair -> pair.has(blamed));
    }
    var apart = new TreeSet<Pair>(Comparator.comparing(Pair::one).thenComparing(Pair::other));
    apart.addAll(failed);
    return new Findings(broken, slow(broken.keySet()), apart);
  }

  /**
   * Returns the node that failed with the most partners: at least two, or its only partner if
   * another node reached that one. Returns null if no single node is to blame.
   */
  private NodeId worst(Set<Pair> failed) {
    var counts = new TreeMap<NodeId, Integer>();
    for (var pair : failed) {
      counts.merge(pair.one(), 1, Integer::sum);
      counts.merge(pair.other(), 1, Integer::sum);
    }
    counts.keySet().removeAll(helpers);
    NodeId worst = null;
    for (var node : counts.keySet()) {
      boolean blamed =
          counts.get(node) > 1
              || !reaches(node)
                  && failed.stream()
                      .filter(pair -> pair.has(node))
                      .allMatch(pair -> reaches(pair.partnerOf(node)));
      if (blamed && (worst == null || counts.get(node) > counts.get(worst))) {
        worst = node;
      }
    }
    return worst;
  }

  private boolean reaches(NodeId node) {
    return of(node).stream().anyMatch(trial -> trial.exchangeNs() > 0) || helpers.contains(node);
  }

  private Map<NodeId, Slowness> slow(Set<NodeId> broken) {
    var works = new HashMap<NodeId, Long>();
    for (var trial : trials) {
      trial.works().forEach((node, work) -> works.merge(node, work.ns(), Math::min));
    }
    long fastNs = fast(works.values());
    fastNs = knownWorkNs == 0 ? fastNs : Math.min(fastNs, knownWorkNs);
    long fastExchangeNs = fastExchangeNs();
    var slow = new TreeMap<NodeId, Slowness>();
    for (var node : nodes) {
      long workNs = works.getOrDefault(node, 0L);
      long exchangeNs = exchange(node);
      if (broken.contains(node)) {
        continue;
      }
      if (workNs > SLOW_WORK * fastNs) {
        slow.put(node, new Slowness(false, workNs, fastNs));
      } else if (isSlowExchange(exchangeNs, fastExchangeNs)) {
        slow.put(node, new Slowness(true, exchangeNs, fastExchangeNs));
      }
    }
    slow.replaceAll((node, slowness) -> amongOthers(slowness, works, slow.keySet()));
    return slow;
  }

  /** Compared with those that are not slow, as people do. */
  private Slowness amongOthers(Slowness slow, Map<NodeId, Long> works, Set<NodeId> slowNodes) {
    var others = new ArrayList<Long>();
    for (var node : nodes) {
      long ns = slow.exchange() ? exchange(node) : works.getOrDefault(node, 0L);
      if (!slowNodes.contains(node) && ns > 0) {
        others.add(ns);
      }
    }
    return others.isEmpty() ? slow : new Slowness(slow.exchange(), slow.ns(), Median.upper(others));
  }

  /** With its best partner; 0: with none. */
  private long exchange(NodeId node) {
    return of(node).stream().mapToLong(Trial::exchangeNs).filter(ns -> ns > 0).min().orElse(0);
  }

  private long fastExchangeNs() {
    return fast(exchangesNs());
  }

  /** What a fast node took, for trials that follow. */
  public long fastWorkNs() {
    return fast(workNs());
  }

  private List<Long> workNs() {
    return trials.stream().flatMap(t -> t.works().values().stream()).map(Work::ns).toList();
  }

  /** How many nodes are tried. */
  public int size() {
    return nodes.size();
  }

  /** Medians of all trials; 0: none. */
  public Typical typical() {
    return new Typical(medianOrZero(workNs()), medianOrZero(exchangesNs()));
  }

  private static long medianOrZero(List<Long> all) {
    return all.isEmpty() ? 0 : Median.upper(all);
  }

  private List<Long> exchangesNs() {
    return trials.stream().map(Trial::exchangeNs).filter(ns -> ns > 0).toList();
  }

  /** What the fastest quarter takes at most: half of the nodes may be slow, and it still shows. */
  private static long fast(Collection<Long> all) {
    return all.stream().sorted().skip(all.size() / 4).findFirst().orElse(0L);
  }
}
