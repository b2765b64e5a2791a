package dev.muster.worker.checks;

import dev.muster.worker.NamedTensor;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * Compares the digests of the tensors that several ranks hold: the replicated ones, and the shards
 * of ranks that hold the same shards. Two numbers per rank are exchanged while all is well.
 */
final class StateComparison {
  private static final int FIELDS = 3; // of a tensor: key, digest, whether it is exempt

  private final Peers peers;
  private final long[] layouts;
  private final int mostTensors;
  private final Set<String> exempt;

  /**
   * Tensors that differ.
   *
   * @param names the names of the differing tensors that this rank holds
   * @param digests the digests of the first differing tensor, by rank
   */
  record Difference(List<String> names, SortedMap<Integer, Long> digests, List<Integer> minority) {}

  /**
   * Creates the comparison of one group.
   *
   * @param layouts the {@link #shardLayout} of each rank
   * @param mostTensors in the state of any rank
   * @param exempt names of tensors that may differ; those that other ranks know of are added
   */
  StateComparison(Peers peers, long[] layouts, int mostTensors, Set<String> exempt) {
    this.peers = peers;
    this.layouts = layouts;
    this.mostTensors = mostTensors;
    this.exempt = exempt;
  }

  /** Returns a number that is the same on ranks that hold the same shards. */
  static long shardLayout(List<NamedTensor> state) {
    long layout = 0;
    for (var tensor : state) {
      layout = tensor.replicated() ? layout : mix(layout, key(tensor));
    }
    return layout;
  }

  /** Returns the tensors of which another rank has a copy. */
  List<NamedTensor> copied(List<NamedTensor> state) {
    int same = 0;
    for (long layout : layouts) {
      same += layout == layouts[peers.rank()] ? 1 : 0;
    }
    var copied = new ArrayList<NamedTensor>();
    for (var tensor : state) {
      if (tensor.replicated() || same > 1) {
        copied.add(tensor);
      }
    }
    return copied;
  }

  /**
   * Compares the ranks' tensors; a collective.
   *
   * @param digests the digests of {@code tensors}; null on a rank that holds no state
   */
  Optional<Difference> compare(List<NamedTensor> tensors, long[] digests) {
    var own = digests == null ? List.<NamedTensor>of() : tensors;
    var rows =
        peers.gather(
            digests == null ? 0 : 1, summary(own, digests, true), summary(own, digests, false));
    return agree(rows) ? Optional.empty() : locate(own, digests);
  }

  /** Returns one number for the replicated tensors, or for the others, in whatever order. */
  long summary(List<NamedTensor> tensors, long[] digests, boolean replicated) {
    long summary = 0;
    for (int i = 0; i < tensors.size(); i++) {
      var tensor = tensors.get(i);
      if (tensor.replicated() == replicated && !exempt.contains(tensor.name())) {
        summary += mix(tensor.name().hashCode(), digests[i]);
      }
    }
    return summary;
  }

  private boolean agree(long[][] rows) {
    long[] first = null;
    var firstByLayout = new HashMap<Long, long[]>();
    for (int rank = 0; rank < rows.length; rank++) {
      long[] row = rows[rank];
      if (row[0] == 1) {
        first = first == null ? row : first;
        long[] twin = firstByLayout.putIfAbsent(layouts[rank], row);
        if (row[1] != first[1] || (twin != null && row[2] != twin[2])) {
          return false;
        }
      }
    }
    return true;
  }

  private Optional<Difference> locate(List<NamedTensor> tensors, long[] digests) {
    long[] own = new long[FIELDS * mostTensors];
    for (int i = 0; i < tensors.size(); i++) {
      own[FIELDS * i] = key(tensors.get(i));
      own[FIELDS * i + 1] = digests[i];
      own[FIELDS * i + 2] = exempt.contains(tensors.get(i).name()) ? 1 : 0;
    }
    var exemptKeys = new HashSet<Long>();
    var differing = byKey(peers.gather(own), exemptKeys);
    differing.keySet().removeAll(exemptKeys);
    differing.values().removeIf(byRank -> new HashSet<>(byRank.values()).size() == 1);
    exempt.addAll(names(tensors, exemptKeys));
    if (differing.isEmpty()) {
      return Optional.empty();
    }
    var all = List.copyOf(differing.values());
    var names = names(tensors, differing.keySet());
    return Optional.of(new Difference(names, all.getFirst(), Majority.outvoted(all)));
  }

  private static Map<Long, SortedMap<Integer, Long>> byKey(long[][] rows, Set<Long> exemptKeys) {
    var byKey = new LinkedHashMap<Long, SortedMap<Integer, Long>>();
    for (int rank = 0; rank < rows.length; rank++) {
      long[] row = rows[rank];
      for (int at = 0; at < row.length && row[at] != 0; at += FIELDS) {
        byKey.computeIfAbsent(row[at], _ -> new TreeMap<>()).put(rank, row[at + 1]);
        if (row[at + 2] == 1) {
          exemptKeys.add(row[at]);
        }
      }
    }
    return byKey;
  }

  private static List<String> names(List<NamedTensor> tensors, Set<Long> keys) {
    return tensors.stream().filter(t -> keys.contains(key(t))).map(NamedTensor::name).toList();
  }

  /** Identifies a tensor and its box. It is never 0, which pads a row. */
  private static long key(NamedTensor tensor) {
    long key = Arrays.deepHashCode(tensor.box());
    for (char c : tensor.name().toCharArray()) {
      key = mix(key, c);
    }
    return key | 1;
  }

  private static long mix(long a, long b) {
    long mixed = (a * 0x9E3779B97F4A7C15L + b) * 0xBF58476D1CE4E5B9L;
    return mixed ^ (mixed >>> 29);
  }
}
