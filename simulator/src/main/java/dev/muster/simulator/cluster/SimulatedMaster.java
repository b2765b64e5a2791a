package dev.muster.simulator.cluster;

import dev.muster.master.job.Job;
import dev.muster.master.job.journal.JournalEntry;
import dev.muster.master.job.state.JobAction;
import dev.muster.master.job.state.JobEvent;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.PeerId;
import dev.muster.protocol.core.Buggify;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.Result;
import dev.muster.simulator.Host;
import dev.muster.simulator.World;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * The master: its production core with its journal, from which it is resumed when it was killed.
 * What the world does to it are the methods named after faults.
 */
public final class SimulatedMaster implements Masters {
  private static final long BREAK_NS = 1_000_000; // until the other end of a closed link knows
  private static final long CONNECT_NS = 1_000_000;

  private final World world;
  private final Cluster cluster;
  private final Consumer<String> violations;
  private Host<JobEvent> process; // the newest
  private long incarnation;
  private boolean canBeKilled = true;
  private boolean up;
  private Result result; // null while the job goes on

  SimulatedMaster(World world, Cluster cluster, Consumer<String> violations) {
    this.world = world;
    this.cluster = cluster;
    this.violations = violations;
  }

  @Override
  public void neverKilled() {
    canBeKilled = false;
  }

  @Override
  public void start() {
    run(job(), List.of(), new JobEvent.Started(1, false, 0, false));
  }

  private Job job() {
    return new Job(cluster.config(), cluster.calm().lastHeard());
  }

  private void run(Job core, List<Object> journal, JobEvent.Started started) {
    incarnation = started.incarnation();
    process =
        cluster
            .hosts()
            .<JobEvent>host(
                PeerId.MASTER,
                cluster.calm().master(core),
                (from, m) -> new JobEvent.FromAgent(cluster.id(from), (ToMaster) m),
                this::perform);
    process.heard(observation -> cluster.listener().noted(world.nowNs(), observation));
    world.add(process);
    cluster.listener().master(world.nowNs(), true);
    process.service(message -> message instanceof ToMaster.Beat ? 0 : cluster.costs().serviceNs());
    process.decidesIn(cluster.costs().regroupNs());
    if (!canBeKilled) {
      process.neverResumed();
    }
    process.journal().addAll(journal);
    up = true;
    process.on(started);
    cluster.scheduler().ifPresent(scheduler -> process.on(scheduler.ready()));
  }

  private void perform(Effects.Action action) {
    if (action instanceof JobAction.Finish finish) {
      result = finish.result();
      cluster.listener().finished(world.nowNs(), result);
    } else if (action instanceof JobAction.AskScheduler question) {
      cluster.scheduler().orElseThrow().ask(question);
    } else if (action instanceof JobAction.Disconnect(var id)) {
      lost(id, "closed by the master");
      var node = cluster.node(id);
      world.after(0, node.calm()::disturb); // it may be calm; not from within the master
      node.disconnect("the master closed the link");
      node.connect();
    }
  }

  @Override
  public void lost(NodeId node, String reason) {
    world.after(
        BREAK_NS,
        () -> {
          if (up) {
            process.on(new JobEvent.LinkLost(node, reason));
          }
        });
  }

  @Override
  public Result result() {
    return result;
  }

  @Override
  public boolean up() {
    return up;
  }

  @Override
  public boolean answers() {
    return up && !process.paused();
  }

  @Override
  public void inside(Consumer<Effects<JobEvent>> what) {
    process.inside(what);
  }

  @Override
  public boolean ask(JobEvent request) {
    if (!answers() || result != null) {
      return false;
    }
    process.on(request);
    return true;
  }

  @Override
  public void connect(SimulatedNode node) {
    node.later(
        CONNECT_NS,
        () -> {
          if (up && !world.isCut(node.peer())) {
            node.linked();
          }
        });
  }

  @Override
  public void reconnect(SimulatedNode node) {
    lost(node.id(), "replaced by a newer link");
    node.disconnect("nothing received");
    node.connect();
  }

  // ---- faults

  @Override
  public boolean kill(int which, long forNs) {
    return end(forNs, () -> List.copyOf(process.journal()));
  }

  @Override
  public boolean killWhileWriting(int which, long forNs) {
    return end(forNs, () -> process.durableJournal());
  }

  private boolean end(long forNs, Supplier<List<Object>> left) {
    if (!canBeKilled) {
      throw new IllegalStateException("the master has no journal to be resumed from");
    }
    if (!up || result != null) {
      return false;
    }
    cluster.disturbAll();
    up = false;
    cluster.listener().master(world.nowNs(), false);
    var journal = left.get();
    world.remove(PeerId.MASTER);
    cluster.nodes().forEach(node -> node.disconnect("end of file"));
    world.after(forNs, () -> resume(journal));
    return true;
  }

  private void resume(List<Object> journal) {
    var ways = world.buggifier();
    var resumed =
        ResumedMaster.of(
            journal.stream().map(e -> (JournalEntry) e).toList(),
            this::job,
            cluster.config(),
            ways.take(PeerId.MASTER, Buggify.JOURNAL_BALANCED, incarnation, world.nowNs()),
            ways.again(PeerId.MASTER));
    if (!resumed.different().isEmpty()) {
      violations.accept("a replay decided otherwise: entry=" + resumed.different().getFirst());
    }
    run(
        resumed.core(),
        journal,
        new JobEvent.Started(incarnation + 1, true, cluster.committed(), true));
    cluster.nodes().forEach(SimulatedNode::connect);
  }

  @Override
  public boolean pause(int which, long forNs) {
    if (!up || result != null) {
      return false;
    }
    cluster.disturbAll();
    var paused = process;
    paused.pause();
    world.after(
        forNs,
        () -> {
          cluster.calm().disturbed(); // what came meanwhile is heard only now
          paused.resume();
        });
    return true;
  }

  @Override
  public boolean slowJournal(int which, double factor, long forNs) {
    var slowed = process;
    slowed.slowJournal(factor);
    world.after(forNs, () -> slowed.slowJournal(1));
    return up;
  }
}
