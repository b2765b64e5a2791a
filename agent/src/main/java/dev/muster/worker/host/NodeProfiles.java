package dev.muster.worker.host;

import dev.muster.protocol.NodeId;
import dev.muster.protocol.message.NodeProfile;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.RunFiles;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reports the {@link NodeProfile} of a group's first node, and prepares a node without ranks by the
 * profile of another node. One thread.
 */
final class NodeProfiles {
  private static final Logger LOG = LoggerFactory.getLogger(NodeProfiles.class);

  private static final int SIZES_PER_DOUBLING = 64;

  // As in python/muster/_tensors/heap.py.
  private static final String MODEL_BYTES_FILE = "model-bytes";
  private static final String MODEL_TRAINS_FILE = "model-trains";

  /** The node's ranks, and what it prepares for them. */
  interface Ranks {
    int count();

    ExpectedCopies copies();

    /** Returns the script's import profile; empty if there is none. */
    String imports();

    /** Has a preload parent import the modules that {@code count} ranks of the job will import. */
    void expect(ToAgent.Welcome job, int count, String imports);
  }

  private final NodeId node;
  private final Path shared;
  private final Ranks ranks;
  private final Consumer<ToMaster> master;
  private ToAgent.Welcome welcome; // null before the first welcome
  private boolean isFirst; // whether this is the first node of its newest group
  private NodeProfile reported; // null: this master has none
  private ExpectedCopies.Share expected = ExpectedCopies.Share.NONE; // since the last group

  NodeProfiles(NodeId node, Path shared, Ranks ranks, Consumer<ToMaster> master) {
    this.node = node;
    this.shared = shared;
    this.ranks = ranks;
    this.master = master;
  }

  /**
   * Follows the master's orders, and checks at each lease renewal whether the profile has changed.
   */
  void observe(ToAgent order) {
    switch (order) {
      case ToAgent.Welcome newest -> {
        welcome = newest;
        reported = null;
      }
      case ToAgent.Form form -> {
        isFirst = form.group().nodes().getFirst().equals(node);
        expected = ExpectedCopies.Share.NONE;
      }
      case ToAgent.Lease _ when isFirst -> report();
      case ToAgent.ExpectRanks(var profile) when welcome != null -> prepare(profile);
      default -> {}
    }
  }

  private void report() {
    var share = ranks.copies().own();
    long shardBytes = roundedUp(share.bytesEach());
    var profile =
        new NodeProfile(ranks.count(), share.count(), shardBytes, modelBytes(), ranks.imports());
    if (profile.ranks() > 0 && !profile.equals(reported)) {
      reported = profile;
      master.accept(new ToMaster.Profiled(node, profile));
    }
  }

  /** A shard's pickled part grows with each snapshot, which is no reason for another report. */
  private static long roundedUp(long bytes) {
    long unit = Math.max(1, Long.highestOneBit(bytes) / SIZES_PER_DOUBLING);
    return Math.ceilDiv(bytes, unit) * unit;
  }

  private long modelBytes() {
    var file = shared.resolve(MODEL_BYTES_FILE);
    try {
      return Files.exists(file) ? Long.parseLong(Files.readString(file).strip()) : 0;
    } catch (IOException | NumberFormatException beingWritten) {
      return 0;
    }
  }

  private void prepare(NodeProfile profile) {
    if (!profile.imports().isEmpty()) {
      ranks.expect(welcome, profile.ranks(), profile.imports());
    }
    var shards = new ExpectedCopies.Share(profile.shards(), profile.shardBytes());
    if (!shards.equals(expected)) { // pages that were given up for lack of memory stay free
      expected = shards;
      ranks.copies().ofLostNode(shards);
    }
    try {
      if (profile.modelBytes() > 0 && modelBytes() == 0) { // a spare then faults its heap in
        RunFiles.writeText(shared.resolve(MODEL_BYTES_FILE), Long.toString(profile.modelBytes()));
        RunFiles.writeText(shared.resolve(MODEL_TRAINS_FILE), "");
      }
    } catch (IOException e) {
      LOG.info("a spare does not learn the model's size: cause={}", e.toString());
    }
  }
}
