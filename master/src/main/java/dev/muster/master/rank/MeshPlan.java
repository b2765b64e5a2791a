package dev.muster.master.rank;

import dev.muster.master.rank.NodePool.Host;
import dev.muster.protocol.Group;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.topology.Placement;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Function;

/**
 * Assigns the ranks of a mesh to workers, so that as many of its {@linkplain Placement blocks} as
 * possible are inside a node, and few survivors lose the shard that they hold.
 *
 * <ol>
 *   <li>A block of the former group stays on its node if that node has enough workers, intact
 *       blocks first. It keeps its coordinates, or becomes the same shard of another replica.
 *   <li>Each other block goes to the node with room that is nearest to where it was, or to its
 *       neighbor. No node gets more than an even share.
 *   <li>Blocks that fit on no node keep their survivors, and are filled from few nodes.
 * </ol>
 *
 * <p>Pure, and linear in the number of workers but for sorting.
 */
public final class MeshPlan {
  /** A block of the former group, and the node with most of its survivors. */
  private record FormerBlock(int number, NodeId home, int atHome) {}

  private final Placement next;
  private final Group previous;
  private final Placement former;
  private final NodePool pool;
  private final Set<WorkerId> unseated;
  private final int size; // of a block
  private final FormerBlock[] inherited; // by block; null: it is new
  private final Host[] whole; // by block; null: it is split
  private final Host[] hosts; // by rank
  private final WorkerId[] workers; // by rank

  private MeshPlan(
      Placement next, Group previous, Placement former, List<WorkerId> offered, NodePool pool) {
    this.next = next;
    this.previous = previous;
    this.former = former;
    this.pool = pool;
    this.unseated = new HashSet<>(offered); // looked up, never walked
    this.size = next.blockSize();
    this.inherited = new FormerBlock[next.blocks()];
    this.whole = new Host[next.blocks()];
    this.hosts = new Host[next.topology().ranks()];
    this.workers = new WorkerId[hosts.length];
  }

  /**
   * Returns the worker of each rank.
   *
   * @param former the placement of {@code previous}; null if there is none
   * @param offered distinct survivors and newcomers, at least one for each rank; of nodes, and of
   *     the newcomers on a node, earlier ones are preferred
   * @param domains gives the domains of a node, outermost first
   */
  public static List<WorkerId> seat(
      Placement next,
      Group previous,
      Placement former,
      List<WorkerId> offered,
      Function<NodeId, List<String>> domains) {
    var plan = new MeshPlan(next, previous, former, offered, new NodePool(offered, domains));
    var blocks = plan.formerBlocks();
    var left = plan.inherit(blocks.stream().filter(b -> b.atHome == plan.size).toList(), true);
    left.addAll(plan.inherit(blocks.stream().filter(b -> b.atHome < plan.size).toList(), true));
    plan.inherit(left, false);
    plan.placeWholeBlocks();
    plan.keepSurvivors();
    plan.placeSplitBlocks();
    plan.fill();
    return List.of(plan.workers);
  }

  /** Returns those with most survivors first; none if tensors were divided in another way. */
  private List<FormerBlock> formerBlocks() {
    var blocks = new ArrayList<FormerBlock>();
    var survivors = new HashMap<NodeId, Integer>();
    boolean alike = former != null && former.blockSize() == size;
    for (int block = 0; alike && block < former.blocks(); block++) {
      var best = new FormerBlock(block, previous.worker(former.rank(block, 0)).node(), 0);
      survivors.clear();
      for (int index = 0; index < size; index++) {
        var worker = previous.worker(former.rank(block, index));
        int there = unseated.contains(worker) ? survivors.merge(worker.node(), 1, Integer::sum) : 0;
        best = there > best.atHome ? new FormerBlock(block, worker.node(), there) : best;
      }
      blocks.add(best);
    }
    blocks.sort(Comparator.comparingInt(block -> -block.atHome));
    return blocks;
  }

  /**
   * Gives former blocks their own coordinates, or else those of a block with the same shards.
   *
   * @param atHome only those that stay on their node
   * @return those that got none
   */
  private List<FormerBlock> inherit(List<FormerBlock> blocks, boolean atHome) {
    var displaced = new ArrayList<FormerBlock>();
    for (var block : blocks) {
      int same = former.counterpart(block.number, next);
      if (same < 0 || inherited[same] != null || !take(same, block, atHome)) {
        displaced.add(block);
      }
    }
    Map<Integer, Deque<Integer>> open = new HashMap<>(); // by shard; never walked
    for (int block = 0; !displaced.isEmpty() && block < inherited.length; block++) {
      if (inherited[block] == null) {
        int shard = next.shard(next.rank(block, 0), former);
        open.computeIfAbsent(shard, _ -> new ArrayDeque<>()).add(block);
      }
    }
    var left = new ArrayList<FormerBlock>();
    for (var block : displaced) {
      boolean moves = former.blocks() > next.blocks() && block.atHome > 0;
      var alike = moves ? open.get(former.shard(former.rank(block.number, 0), next)) : null;
      if (alike != null && !alike.isEmpty() && take(alike.getFirst(), block, atHome)) {
        alike.removeFirst();
      } else {
        left.add(block);
      }
    }
    return left;
  }

  private boolean take(int block, FormerBlock from, boolean atHome) {
    if (atHome) {
      var home = pool.host(from.home);
      if (home == null || home.free() < size) {
        return false;
      }
      place(block, home);
    }
    inherited[block] = from;
    return true;
  }

  private void place(int block, Host host) {
    whole[block] = host;
    for (int index = 0; index < size; index++) {
      place(host, next.rank(block, index));
    }
  }

  private void place(Host host, int rank) {
    hosts[rank] = host;
    host.ranks++;
  }

  /** Blocks with survivors come last: if there are too few nodes, those stay where they are. */
  private void placeWholeBlocks() {
    if (Arrays.stream(whole).allMatch(host -> host != null)) {
      return;
    }
    var emptiest = pool.hosts().stream().sorted(Comparator.comparingInt(h -> h.ranks)).toList();
    var vacancies = pool.new Vacancies(emptiest, size, pool.evenShare(hosts.length, size));
    for (boolean withSurvivors : new boolean[] {false, true}) {
      NodeId neighbor = null;
      for (int block = 0; block < whole.length; block++) {
        var was = inherited[block];
        if (whole[block] == null && withSurvivors == (was != null && was.atHome > 0)) {
          var host = vacancies.nearest(was == null ? neighbor : was.home);
          if (host == null) {
            return;
          }
          place(block, host);
        }
        neighbor = whole[block] == null ? neighbor : whole[block].id;
      }
    }
  }

  private void keepSurvivors() {
    for (int block = 0; block < whole.length; block++) {
      for (int index = 0; inherited[block] != null && index < size; index++) {
        var worker = previous.worker(former.rank(inherited[block].number, index));
        int rank = next.rank(block, index);
        var host = unseated.contains(worker) ? pool.host(worker.node()) : null;
        if (host != null && hosts[rank] == null && host.free() > 0) {
          place(host, rank);
        }
        if (host != null && hosts[rank] == host) {
          assign(worker, rank);
        }
      }
    }
  }

  /**
   * A hole is filled from the node that had it, so that a block spans no more nodes than before.
   */
  private void placeSplitBlocks() {
    for (int block = 0; block < whole.length; block++) {
      for (int index = 0; inherited[block] != null && index < size; index++) {
        int rank = next.rank(block, index);
        if (hosts[rank] == null) {
          var host = pool.host(previous.worker(former.rank(inherited[block].number, index)).node());
          if (host != null && host.free() > 0) {
            place(host, rank);
          }
        }
      }
    }
    int share = pool.evenShare(hosts.length, 1);
    Function<Host, Integer> room = host -> Math.min(host.free(), share - host.ranks);
    var roomiest = pool.hosts().stream().sorted(Comparator.comparing(room).reversed()).iterator();
    var host = roomiest.next();
    for (int place = 0; place < hosts.length; place++) {
      int rank = next.rank(place / size, place % size);
      while (hosts[rank] == null && room.apply(host) <= 0) {
        host = roomiest.next();
      }
      if (hosts[rank] == null) {
        place(host, rank);
      }
    }
  }

  /** The workers of a node take its open ranks in order. */
  private void fill() {
    var used = new HashMap<NodeId, Integer>(); // looked up, never walked
    for (int rank = 0; rank < workers.length; rank++) {
      while (workers[rank] == null) {
        var worker = hosts[rank].workers.get(used.merge(hosts[rank].id, 1, Integer::sum) - 1);
        if (unseated.contains(worker)) {
          assign(worker, rank);
        }
      }
    }
  }

  private void assign(WorkerId worker, int rank) {
    workers[rank] = worker;
    unseated.remove(worker);
  }
}
