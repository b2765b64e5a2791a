package dev.muster.simulator.drill;

import dev.muster.protocol.core.CounterRandom;
import dev.muster.simulator.World;
import dev.muster.simulator.cluster.Cluster;
import java.util.Locale;
import java.util.Optional;

/**
 * The end of a drill whose job makes checkpoints, long before its last step: a trainer throws
 * wherever it runs from then on, and asks never to be restarted, or an operator stops the job.
 * Nothing else happens, or one fault more. The storage must hold what memory held whole, after a
 * stop also the step at which training was; what does not get there in time stays in the memory of
 * its hosts.
 */
final class EarlyEnd {
  private static final String STREAM = "failed-end";

  private enum Cause {
    FAILURE,
    STOP
  }

  /** Beside that, at a moment of the following second. */
  private enum Also {
    NOTHING,
    CRASH,
    AGENT_KILLED,
    HOST_DOWN,
    LINK_CUT,
    MASTER_KILLED,
    STORAGE_OUT
  }

  /** Longer than the master may take to end the job after a failure, which is not urgent. */
  private static final long LIMIT_NS = 400_000_000_000L;

  private static final long SOON_NS = 1_000_000_000L;
  private static final long BACK_NS = 2_000_000_000L;
  private static final long AGAIN_NS = 10_000_000_000L; // once more has come that far
  private static final int SAVING_SHARE = 4; // of the time for a stop; the rest is for its steps

  private final Drill drill;
  private final World world;
  private final Cluster cluster;
  private final boolean killsMaster;

  /**
   * The end of a job that has played its drill.
   *
   * @param killsMaster whether its journal is kept
   */
  EarlyEnd(Drill drill, World world, Cluster cluster, boolean killsMaster) {
    this.drill = drill;
    this.world = world;
    this.cluster = cluster;
    this.killsMaster = killsMaster;
  }

  /** Plays it; what is wrong, in words. */
  Optional<String> play() {
    var cause = Cause.values()[(int) Math.floorMod(draw(5), (long) Cause.values().length)];
    var also = also();
    int node = (int) Math.floorMod(draw(1), (long) cluster.size());
    boolean stands = cause == Cause.STOP && also == Also.NOTHING && cluster.training() != null;
    long held = cluster.saved().newestInMemory(loses(also) ? node : -1);
    final long expected = stands ? Math.max(held, cluster.committed()) : held;
    if (!begin(cause)) {
      return Optional.empty(); // no worker is training
    }
    world.after(Math.floorMod(draw(3), SOON_NS), () -> strike(also, node));
    long limitNs = cause == Cause.STOP ? stopNs(also) : LIMIT_NS;
    boolean ended = world.runUntil(() -> cluster.result() != null, world.nowNs() + limitNs);
    String how = (cause + " and " + also).toLowerCase(Locale.ROOT);
    if (!ended) {
      return Optional.of("the job does not end: after=%s limitNs=%d".formatted(how, limitNs));
    }
    return judge(how, expected, inTime(cause, also));
  }

  private boolean begin(Cause cause) {
    if (cause == Cause.STOP) {
      return cluster.master().stop("the drill is over");
    }
    world.after(AGAIN_NS, this::failAgain);
    return cluster.workers().failTrainer(draw(2));
  }

  /** Agents that are told of the end only once they are back take longer. */
  private long stopNs(Also also) {
    long withinNs = cluster.config().job().stopWithinNs();
    return also == Also.NOTHING || also == Also.CRASH ? withinNs : 2 * withinNs;
  }

  /** Returns whether the checkpoint can reach storage before the job stops waiting for it. */
  private boolean inTime(Cause cause, Also also) {
    long writeNs = drill.slots() * drill.saving().persistNs(1);
    boolean calm = also == Also.NOTHING || also == Also.CRASH;
    return also != Also.STORAGE_OUT
        && (cause == Cause.FAILURE
            || calm && writeNs < cluster.config().job().stopWithinNs() / SAVING_SHARE);
  }

  private Optional<String> judge(String how, long expected, boolean inTime) {
    long stored = cluster.saved().newestStored();
    long there = inTime ? stored : Math.max(stored, cluster.saved().newestLeft());
    return there >= expected
        ? Optional.empty()
        : Optional.of(
            "an early end has lost steps: after=%s expectedStep=%d storedStep=%d keptStep=%d"
                .formatted(how, expected, stored, cluster.saved().newestLeft()));
  }

  /** Fails a trainer repeatedly until the job ends, in case its first failure went unreported. */
  private void failAgain() {
    if (cluster.result() == null) {
      cluster.workers().failTrainer(draw(2));
      world.after(AGAIN_NS, this::failAgain);
    }
  }

  private Also also() {
    var all = Also.values();
    var drawn = all[(int) Math.floorMod(draw(0), (long) all.length)];
    return drawn == Also.MASTER_KILLED && !killsMaster ? Also.NOTHING : drawn;
  }

  private long draw(long index) {
    return CounterRandom.mix(world.seed(), STREAM, 0, index);
  }

  /** Whether that host's memory is no matter, as the master need not wait for it. */
  private static boolean loses(Also also) {
    return switch (also) {
      case AGENT_KILLED, HOST_DOWN, LINK_CUT -> true;
      case NOTHING, CRASH, MASTER_KILLED, STORAGE_OUT -> false;
    };
  }

  private void strike(Also also, int node) {
    if (cluster.result() != null) {
      return;
    }
    switch (also) {
      case NOTHING -> {}
      case CRASH -> cluster.workers().crash(node, draw(4));
      case AGENT_KILLED -> cluster.machines().killAgent(node, BACK_NS);
      case HOST_DOWN -> cluster.machines().down(node, BACK_NS);
      case LINK_CUT -> cluster.links().cut(node, BACK_NS);
      case MASTER_KILLED -> cluster.master().kill(0, BACK_NS);
      case STORAGE_OUT -> cluster.saved().storageOutage(LIMIT_NS);
      default -> throw new IllegalStateException("nobody strikes: " + also);
    }
  }
}
