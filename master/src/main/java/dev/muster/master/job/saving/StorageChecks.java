package dev.muster.master.job.saving;

import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.Node;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster.StorageChecked;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Stream;

/**
 * Has every node prove, before it trains, that it can write to the same checkpoint storage as the
 * other nodes, and keeps the {@link StorageMap} up to date.
 *
 * <p>In a check, each node creates the same file unless it exists, and reports its content. A node
 * that joins takes part in the current check. If its content then differs, all nodes are checked
 * again before the difference counts, because the file may have been deleted in between.
 */
public final class StorageChecks {
  /** A storage that hangs delays a group by this much at most. */
  private static final long LIMIT_NS = 10_000_000_000L;

  private static final String ADVICE =
      "pass --checkpoints with a folder that all nodes can write to, or with s3://BUCKET/PREFIX";

  private final JobView job;
  private final Fleet fleet;
  private final AgentCommands orders;
  private final StorageMap storages;
  private final TreeSet<NodeId> known = new TreeSet<>(); // the nodes that take part in checks
  private final TreeSet<NodeId> awaited = new TreeSet<>();
  private final Map<NodeId, StorageChecked> answers = new TreeMap<>();
  private long number;
  private boolean repeated; // the current check is a repetition, which no node has joined
  private boolean unconcluded; // answers have come that the map lacks
  private long limitNs;
  private String reported = "";

  /** Creates the checks of one job. */
  public StorageChecks(JobView job, Fleet fleet, AgentCommands orders, StorageMap storages) {
    this.job = job;
    this.fleet = fleet;
    this.orders = orders;
    this.storages = storages;
  }

  private String check() {
    return job.incarnation() + "-" + number;
  }

  /** The nodes may be other hosts by now, and answers to the former master cannot be compared. */
  public void masterReplaced() {
    answers.clear();
    unconcluded = false;
    awaited.clear();
  }

  /**
   * A node has registered. If it has been checked before, it is about to ask for a check, unless
   * its workers are stand-ins.
   */
  public void nodeBack(NodeId node, Effects<JobEvent> fx) {
    if (known.contains(node) && !job.hasStandIns()) {
      await(node, fx);
    }
  }

  /** A node asks for a check. */
  public void unchecked(Node node, Effects<JobEvent> fx) {
    known.add(node.id);
    repeated = false;
    ask(node.id, fx);
  }

  private void await(NodeId node, Effects<JobEvent> fx) {
    answers.remove(node);
    awaited.add(node);
    limitNs = fx.nowNs() + LIMIT_NS;
  }

  private void ask(NodeId node, Effects<JobEvent> fx) {
    await(node, fx);
    orders.send(node, new ToAgent.CheckStorage(check(), repeated), fx);
  }

  /** How long a group still has to wait for answers; 0 if it need not. */
  public long leftNs(long nowNs) {
    boolean any = awaited.stream().anyMatch(node -> fleet.node(node).usable());
    return any ? Math.max(0, limitNs - nowNs) : 0;
  }

  /** A node answers. */
  public void checked(StorageChecked answer, Effects<JobEvent> fx) {
    if (answer.check().equals(check())) {
      awaited.remove(answer.node());
      boolean agrees = agrees(answer);
      answers.put(answer.node(), answer);
      if (agrees) {
        storages.confirm(answer);
        fleet.lacksStorage(fleet.node(answer.node()), false);
      } else {
        unconcluded = true;
        concludeIfDue(fx);
      }
    }
  }

  /** Nodes may come one by one, and a conclusion for each would take quadratic time. */
  private boolean agrees(StorageChecked answer) {
    return !unconcluded
        && storages.isShared()
        && answer.problem().isEmpty()
        && answers.values().stream()
            .limit(1)
            .anyMatch(it -> it.identity().equals(answer.identity()));
  }

  /** Concludes the check once the nodes have answered, are gone, or have taken too long. */
  public void concludeIfDue(Effects<JobEvent> fx) {
    if (unconcluded && leftNs(fx.nowNs()) == 0) {
      unconcluded = false;
      awaited.clear();
      conclude(fx);
    }
  }

  private void conclude(Effects<JobEvent> fx) {
    answers.keySet().removeIf(node -> !fleet.node(node).usable());
    var nodes = List.copyOf(answers.keySet());
    var newMap = new StorageMap();
    newMap.update(answers.values());
    if (!newMap.isShared() && !repeated) {
      number++;
      repeated = true;
      nodes.forEach(node -> ask(node, fx));
      return;
    }
    storages.update(answers.values());
    nodes.forEach(node -> fleet.lacksStorage(fleet.node(node), isLeftOut(node)));
    report(nodes, fx);
  }

  /**
   * A script that saves files has checkpoints of its own, and trains as it would without Muster.
   */
  private boolean needsOneStorage() {
    return job.sharded() && !job.files().used();
  }

  /** A group with a sharded state keeps training without a node that could not write its shards. */
  private boolean isLeftOut(NodeId node) {
    return needsOneStorage()
        && job.committedStep() > 0
        && !job.group().spans(node)
        && job.group().nodes().stream()
            .filter(member -> answers.containsKey(member) && !storages.cannotWrite(member))
            .limit(1)
            .anyMatch(member -> !storages.share(node, member));
  }

  private void report(List<NodeId> nodes, Effects<JobEvent> fx) {
    var finding = storages.describe(nodes);
    if (!finding.isEmpty() && !finding.equals(reported) && !storages.oneOfEach(nodes).isEmpty()) {
      var leftOut = nodes.stream().filter(this::isLeftOut).toList();
      var consequence =
          !leftOut.isEmpty()
              ? "The state is sharded, so these nodes get no ranks: " + leftOut
              : "Each folder that can be written gets whole checkpoints, unless the state is"
                  + " sharded";
      fx.note(
          "storage.unshared", "%s. %s. To avoid this, %s".formatted(finding, consequence, ADVICE));
    }
    reported = finding;
  }

  /**
   * Returns why a group on these nodes could keep no checkpoints, if that is so. Once steps are
   * committed, a storage that fails may only be away for a moment, and does not end the job.
   */
  public Optional<String> obstacle(Stream<NodeId> group) {
    if (storages.isShared() || job.hasStandIns()) {
      return Optional.empty();
    }
    var nodes = group.distinct().toList();
    boolean fresh = job.committedStep() <= 0;
    String why;
    if (fresh && storages.oneOfEach(nodes).isEmpty()) {
      why = "No checkpoint could be saved";
    } else if (needsOneStorage()
        && (fresh ? !storages.allShare(nodes) : storages.identities(nodes) > 1)) {
      why = "The state is sharded, and no node could save all of it";
    } else {
      return Optional.empty();
    }
    return Optional.of(
        "%s. %s, so Muster does not train: %s; or turn checkpoints off with -D%s"
            .formatted(storages.describe(nodes), why, ADVICE, "muster.checkpoint.persist=0"));
  }
}
