package dev.muster.cli.rendezvous;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.rendezvous.Announcement.Phase;
import dev.muster.protocol.run.RunFixtures;
import dev.muster.protocol.run.RunJson;
import dev.muster.protocol.run.RunState;
import dev.muster.protocol.tls.StorageKey;
import dev.muster.protocol.wire.Secret;
import dev.muster.state.storage.SmallFiles;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Real participants over storage in memory, under virtual time. In each tick the nodes act in a
 * random order, and a proposal is written some ticks after the poll that led to it.
 */
final class SimulatedNodes {
  private static final long TICK_NS = 100_000_000L;
  private static final int TICKS_PER_HEARTBEAT = 5;
  private static final int TICKS_TO_ELECT = 15;

  final Random random;
  final List<Node> nodes = new ArrayList<>();
  final AtomicLong requests = new AtomicLong();
  boolean storageDown;
  Map<String, String> job = Map.of("seed", "1");
  String launch = "";

  final ConcurrentSkipListMap<String, byte[]> files = new ConcurrentSkipListMap<>();
  final Secret authority = Secret.random();
  final RendezvousStore unverified = new RendezvousStore("memory", new Files());
  final RendezvousStore store = unverified.signed(authority, "r");
  private final Map<String, Node> seated = new HashMap<>();
  private long tick;

  /** One process. Its clock has an offset of its own. */
  final class Node {
    final Applicant own;
    Probe.Kind unanswered; // how probes of this node end; null: the node answers
    boolean running = true;
    long pausedUntil;
    Outcome outcome;
    Decision last;

    private final long offsetNs = random.nextLong() / 4;
    final Participant participant;
    private RunRecord proposal;
    private final Announcer announcer;
    private long seatedSince;
    private long dueAt;

    private Node(String name, Applicant.Expected expected) {
      var address = new NodeAddress(name, "process" + nodes.size(), launch, name, 1, 2);
      own = new Applicant(address, "r", job, new Attempt(launch, "a", "", 1, true), expected);
      announcer = new Announcer(store, address);
      participant =
          new Participant(
              store,
              own,
              all -> all.stream().map(SimulatedNodes.this::probe).toList(),
              TICKS_PER_HEARTBEAT * TICK_NS,
              nowNs());
    }

    private long nowNs() {
      return offsetNs + tick * TICK_NS;
    }

    long round() {
      return participant.membership().map(place -> place.addresses().round()).orElse(0L);
    }

    String seat() {
      return participant.membership().map(Membership::seat).orElse("");
    }

    Membership place() {
      return participant.membership().orElseThrow();
    }

    /** The process is killed, or with SILENT its host loses power. */
    void die(Probe.Kind how) {
      running = false;
      unanswered = how;
    }

    void pause(int seconds) {
      pausedUntil = tick + seconds * 10L;
    }

    /** The node's master ends the run. */
    void finish(RunState state, int exitCode, int resultCode) {
      var result =
          RunFixtures.calmResult(
              state, resultCode, "", 0, 1, Double.NaN, "", List.of(), null, null, List.of(), 0);
      outcome = new Outcome(exitCode, own.node().name(), result);
    }

    private boolean serves(long round) {
      return running
          && tick >= pausedUntil
          && round() == round
          && !seat().isEmpty()
          && tick - seatedSince >= TICKS_TO_ELECT;
    }

    private NodeStatus status() {
      boolean led =
          serves(round())
              && nodes.stream().filter(node -> node.serves(round())).count()
                  > place().record().round().size() / 2;
      long round = seat().isEmpty() ? 0 : round();
      return new NodeStatus(Phase.PRESENT, round, led, false, outcome, outcome != null, "", 0, "");
    }

    private void act() throws IOException {
      if (round() > 0 && tick % TICKS_PER_HEARTBEAT == 0) {
        announcer.beat(place(), status(), participant.summons());
      }
      if (random.nextBoolean() || tick < dueAt) {
        return;
      }
      if (proposal != null) {
        var next = proposal;
        proposal = null;
        store.propose(next);
        return;
      }
      var before = round() + seat();
      last = participant.look(nowNs(), status());
      // The random delay above adds a tick on average.
      long pause = participant.pauseNs(status()) / TICK_NS - 1;
      dueAt = last instanceof Decision.Propose ? tick : tick + pause;
      if (!before.equals(round() + seat())) {
        seatedSince = tick;
        requireOnlyHolder();
      }
      switch (last) {
        case Decision.Propose(var next) -> proposal = next;
        case Decision.Report _, Decision.Refuse _ -> die(Probe.Kind.REFUSED);
        case Decision.Follow _, Decision.Wait _ -> {}
      }
    }

    /**
     * A seat changes hands only in a round with three seats, and never while its holder answers.
     */
    private void requireOnlyHolder() {
      var former = seat().isEmpty() ? null : seated.put(round() + seat(), this);
      if (former != null) {
        assertThat(place().record().round().size()).isEqualTo(3);
        assertThat(!former.running || former.pausedUntil > 0 || former.unanswered != null).isTrue();
      }
    }
  }

  SimulatedNodes(long seed) {
    this.random = new Random(seed);
  }

  Node start(String name, int expected) {
    return start(name, new Applicant.Expected(expected, true, false, 0));
  }

  Node start(String name, Applicant.Expected expected) {
    var node = new Node(name, expected);
    nodes.add(node);
    var claim = "names/" + name + "/1.json";
    try {
      files.put(claim, new StorageKey(authority, "r").sign(claim, RunJson.bytes(node.own.node())));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    return node;
  }

  List<Node> living() {
    return nodes.stream().filter(node -> node.running).toList();
  }

  Node holder(String seat) throws IOException {
    var address = record().round().holders().get(seat);
    return nodes.stream().filter(node -> node.own.node().equals(address)).findFirst().orElseThrow();
  }

  RunRecord record() throws IOException {
    return store.record().orElseThrow();
  }

  void deleteFiles() {
    files.clear();
  }

  void run(double seconds) {
    for (long end = tick + Math.round(seconds * 10); tick < end; tick++) {
      var order = new ArrayList<>(living());
      Collections.shuffle(order, random);
      for (var node : order) {
        try {
          if (tick >= node.pausedUntil) {
            node.act();
          }
        } catch (IOException e) {
          if (!storageDown) {
            throw new UncheckedIOException(e);
          }
        }
      }
    }
  }

  private Probe probe(NodeAddress address) {
    var node = nodes.get(Integer.parseInt(address.instance().substring("process".length())));
    if (node.unanswered != null) {
      return Probe.failed(node.unanswered);
    }
    return tick < node.pausedUntil
        ? Probe.failed(Probe.Kind.STALLED)
        : new Probe(
            Probe.Kind.ANSWERED,
            Phase.PRESENT,
            node.status().hasLeader(),
            node.participant.bulletin(node.nowNs()));
  }

  private final class Files implements SmallFiles {
    private void request() throws IOException {
      requests.incrementAndGet();
      if (storageDown) {
        throw new IOException("the storage is down");
      }
    }

    @Override
    public boolean create(String path, byte[] content) throws IOException {
      request();
      return files.putIfAbsent(path, content) == null;
    }

    @Override
    public void write(String path, byte[] content) throws IOException {
      request();
      files.put(path, content);
    }

    @Override
    public Optional<byte[]> read(String path) throws IOException {
      request();
      return Optional.ofNullable(files.get(path));
    }

    @Override
    public List<String> list(String folder) throws IOException {
      request();
      return files.subMap(folder + "/", folder + "0").keySet().stream()
          .map(path -> path.substring(folder.length() + 1).split("/")[0])
          .distinct()
          .toList();
    }

    @Override
    public void delete(String path) throws IOException {
      request();
      files.remove(path);
    }
  }
}
