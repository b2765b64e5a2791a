package dev.muster.worker.host;

import dev.muster.protocol.NodeId;
import dev.muster.protocol.job.BulkCarrier;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToAgent.Medium;
import dev.muster.protocol.message.ToMaster;
import dev.muster.state.bulk.BulkTransport;
import dev.muster.state.bulk.TransferException;
import dev.muster.state.peer.PeerStore;
import dev.muster.state.peer.Refusal;
import dev.muster.state.snapshot.SnapshotCensus;
import dev.muster.state.snapshot.SnapshotPlaces;
import dev.muster.state.snapshot.SnapshotPoint;
import dev.muster.worker.agent.AgentAction;
import dev.muster.worker.agent.AgentEvent;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Snapshots on their way to and from other nodes; blocks for as long as the network takes. */
final class Peers implements AutoCloseable {
  /** Of an agent that nobody can reach. */
  static final Peers NONE = new Peers(null, null, null, null, null);

  private static final Logger LOG = LoggerFactory.getLogger(Peers.class);
  private static final String COPY = PeerStore.copyName("");
  private static final int TRANSFERS_MAX = 8;

  private final BulkTransport transport;
  private final PeerStore store;
  private final SnapshotPlaces places;
  private final NodeId node;
  private final HeldSnapshots held;
  private final Map<InetSocketAddress, NodeId> names = new ConcurrentHashMap<>();

  private Peers(
      BulkTransport transport,
      PeerStore store,
      SnapshotPlaces places,
      NodeId node,
      HeldSnapshots held) {
    this.held = held;
    this.node = node;
    this.transport = transport;
    this.store = store;
    this.places = places;
  }

  static Peers open(
      BulkTransport transport,
      InetSocketAddress address,
      String run,
      NodeId node,
      SnapshotPlaces places,
      HeldSnapshots held)
      throws IOException {
    var store = PeerStore.open(transport, address, run, node.name(), places);
    store.hold(held::isHeld);
    return new Peers(transport, store, places, node, held);
  }

  /** Sets what carries snapshots to and from other hosts; each pair's choice is reported. */
  void use(BulkCarrier setting, Consumer<ToMaster> report) {
    if (store != null) {
      store.use(
          setting,
          (peer, carrier, reason) -> {
            LOG.info("transport.chosen: peer={} {}: {}", names.get(peer), carrier.word(), reason);
            report.accept(
                new ToMaster.TransportChosen(node, names.get(peer), carrier.word(), reason));
          });
    }
  }

  /** Returns the peer's address, and remembers its name for the reports. */
  private InetSocketAddress named(ToAgent.Peer peer) {
    var address = socket(peer);
    names.put(address, peer.node());
    return address;
  }

  static boolean isCopy(String name) {
    return name.startsWith(COPY);
  }

  Optional<PeerStore> store() {
    return Optional.ofNullable(store);
  }

  /** HOST:PORT; empty: none. */
  String address() {
    return store == null
        ? ""
        : store.address().getAddress().getHostAddress() + ":" + store.address().getPort();
  }

  AgentEvent push(String name, AgentAction.Push a) {
    String problem = "";
    boolean passed = false;
    var point = point(name, a.generation(), a.step());
    if (store == null || point == null) {
      passed = store != null;
      problem = passed ? "the snapshot is gone: worker=" + a.worker() : "this agent has no peers";
    } else {
      boolean inPlace = held.isInPlace(name);
      // Named by its shard, the copy of a replacement takes the buffers of its predecessor's.
      String alias = inPlace ? "shard-" + point.rank() + "-of-" + point.worldSize() : name;
      for (var peer : a.peers()) {
        if (inPlace && peer.node().equals(node)) {
          continue;
        }
        try {
          store.push(name, alias, point, named(peer));
        } catch (IOException | RuntimeException e) {
          // If the worker has overwritten it meanwhile, the master names a later step at once.
          passed = e instanceof TransferException failure && Refusal.NOT_HERE.is(failure);
          problem = "peer=" + peer.node() + ": " + e.getMessage();
          break;
        }
      }
    }
    return new AgentEvent.ShardWritten(
        a.worker(), a.generation(), a.step(), Medium.MEMORY, problem, passed);
  }

  /** Null when this node has it no more. */
  private SnapshotPoint point(String name, long generation, long step) {
    return SnapshotCensus.of(places).complete().stream()
        .filter(found -> found.name().equals(name))
        .map(SnapshotCensus.Found::point)
        .filter(p -> p.generation() == generation && p.step() == step)
        .findFirst()
        .orElse(null);
  }

  /**
   * Fetches several shards at once.
   *
   * @param progress called whenever some of it has come, on any thread
   */
  AgentEvent fetch(ToAgent.Fetch order, Runnable progress) {
    long generation = order.generation().number();
    var failure = new AtomicReference<AgentEvent>();
    try (var transfers = transfers("agent-fetch")) {
      for (var wanted : order.wanted()) {
        transfers.execute(() -> {
          String problem = failure.get() == null ? fetch(order, wanted, progress) : "";
          if (!problem.isEmpty()) {
            failure.compareAndSet(
                null, new AgentEvent.SnapshotsFetched(generation, wanted.holder().node(), problem));
          }
        });
      }
    }
    return Objects.requireNonNullElse(failure.get(), AgentEvent.SnapshotsFetched.all(generation));
  }

  /** One transfer is as fast as the core that encrypts it, so a node's shards travel together. */
  static ExecutorService transfers(String name) {
    int count = Math.min(TRANSFERS_MAX, Runtime.getRuntime().availableProcessors());
    return Executors.newFixedThreadPool(count, Thread.ofPlatform().daemon().name(name).factory());
  }

  private String fetch(ToAgent.Fetch order, ToAgent.ShardAt wanted, Runnable progress) {
    if (store == null) {
      return "this agent has no peers";
    }
    long startNs = System.nanoTime();
    try {
      var point =
          new SnapshotPoint(order.step(), order.savedBy().number(), wanted.shard(), order.shards());
      var moved = store.fetch(point, named(wanted.holder()), progress);
      LOG.info(
          "fetched: point={} from={} bytes={} ms={}",
          point,
          wanted.holder(),
          moved.bytes(),
          (System.nanoTime() - startNs) / 1_000_000);
      progress.run();
      return "";
    } catch (IOException | RuntimeException e) {
      return "shard=" + wanted.shard() + " peer=" + wanted.holder() + ": " + e.getMessage();
    }
  }

  /** How long it takes to add numbers up with this node, at best of some times. */
  long addUp(ToAgent.Peer peer) throws IOException {
    if (store == null) {
      throw new IOException("this agent has no peers");
    }
    return store.addUp(socket(peer));
  }

  /** Copies that only earlier generations made; of those that go on nobody reads the rest. */
  void sweep(long beforeGeneration) {
    var newest = new TreeMap<String, Long>();
    SnapshotCensus.of(places).complete().stream()
        .filter(found -> isCopy(found.name()))
        .forEach(f -> newest.merge(f.name(), f.point().generation(), Math::max));
    newest.values().removeIf(generation -> generation >= beforeGeneration);
    if (store != null) {
      store.drop(newest.keySet());
    }
  }

  static InetSocketAddress socket(ToAgent.Peer peer) {
    int colon = peer.address().lastIndexOf(':');
    return new InetSocketAddress(
        peer.address().substring(0, colon), Integer.parseInt(peer.address().substring(colon + 1)));
  }

  @Override
  public void close() {
    if (store != null) {
      store.close();
      transport.close();
    }
  }
}
