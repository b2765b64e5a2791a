package dev.muster.master.rank;

import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;

/** The workers that may get a rank, by node, with the nodes of a rack or switch side by side. */
final class NodePool {
  /** One node's workers, and how much of it a plan has used. */
  static final class Host {
    final NodeId id;
    final List<String> domains;
    final List<WorkerId> workers = new ArrayList<>();
    int ranks;

    private Host(NodeId id, List<String> domains) {
      this.id = id;
      this.domains = domains;
    }

    int free() {
      return workers.size() - ranks;
    }
  }

  private final Function<NodeId, List<String>> domains;
  private final Map<NodeId, Host> byId = new LinkedHashMap<>();
  private final List<Host> hosts = new ArrayList<>();

  /**
   * Sorts workers into their nodes. A domain is where its first node is, so the first node stays
   * first, and nodes that are in order already stay so.
   *
   * @param domains gives the domains of a node, outermost first
   */
  NodePool(List<WorkerId> workers, Function<NodeId, List<String>> domains) {
    this.domains = domains;
    for (var worker : workers) {
      byId.computeIfAbsent(worker.node(), id -> new Host(id, domains.apply(id)))
          .workers
          .add(worker);
    }
    addByDomain(List.copyOf(byId.values()), 0);
  }

  private void addByDomain(List<Host> some, int level) {
    if (some.size() == 1 || some.stream().allMatch(host -> host.domains.size() <= level)) {
      hosts.addAll(some);
      return;
    }
    var byName = new LinkedHashMap<String, List<Host>>();
    for (var host : some) {
      var name = level < host.domains.size() ? host.domains.get(level) : "";
      byName.computeIfAbsent(name, _ -> new ArrayList<>()).add(host);
    }
    byName.values().forEach(inside -> addByDomain(inside, level + 1));
  }

  List<Host> hosts() {
    return hosts;
  }

  /** Returns null for a node without workers here. */
  Host host(NodeId id) {
    return byId.get(id);
  }

  /**
   * Returns how many ranks a node may get: the least with which all find room, given out in
   * multiples of {@code unit}, unless a node has more already.
   */
  int evenShare(int ranks, int unit) {
    int most = hosts.stream().mapToInt(host -> host.workers.size()).max().orElse(0);
    int share = hosts.stream().mapToInt(host -> host.ranks).max().orElse(0);
    while (share < most && room(share, unit) < ranks) {
      share += unit;
    }
    return share;
  }

  private int room(int share, int unit) {
    return hosts.stream().mapToInt(h -> Math.min(h.workers.size(), share) / unit * unit).sum();
  }

  /** Finds nodes with room for a block, in constant time on average. */
  final class Vacancies {
    private final Map<List<String>, Deque<Host>> byDomain = new HashMap<>(); // never walked
    private final int blockSize;
    private final int share;

    /**
     * Offers these nodes, the preferred ones first.
     *
     * @param share most ranks of a node
     */
    Vacancies(List<Host> offered, int blockSize, int share) {
      this.blockSize = blockSize;
      this.share = share;
      for (var host : offered) {
        for (int depth = 0; hasRoom(host) && depth <= host.domains.size(); depth++) {
          byDomain
              .computeIfAbsent(host.domains.subList(0, depth), _ -> new ArrayDeque<>())
              .add(host);
        }
      }
    }

    /**
     * Returns the node that shares the innermost domain with another; null if none has room.
     *
     * @param near null for any
     */
    Host nearest(NodeId near) {
      var path = near == null ? List.<String>of() : domains.apply(near);
      for (int depth = path.size(); depth >= 0; depth--) {
        var inside = byDomain.get(path.subList(0, depth));
        while (inside != null && !inside.isEmpty()) {
          if (hasRoom(inside.getFirst())) {
            return inside.getFirst();
          }
          inside.removeFirst();
        }
      }
      return null;
    }

    private boolean hasRoom(Host host) {
      return host.free() >= blockSize && host.ranks + blockSize <= share;
    }
  }
}
