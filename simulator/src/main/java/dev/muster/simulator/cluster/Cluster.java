package dev.muster.simulator.cluster;

import dev.muster.master.job.state.JobConfig;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.PeerId;
import dev.muster.protocol.RecurringMap;
import dev.muster.protocol.run.Result;
import dev.muster.simulator.Hosts;
import dev.muster.simulator.World;
import dev.muster.simulator.checkpoint.Saving;
import dev.muster.simulator.checkpoint.SharedStorage;
import dev.muster.simulator.checkpoint.StateId;
import java.util.HashMap;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.IntFunction;
import java.util.stream.IntStream;

/**
 * A master and its nodes in virtual time: the production cores of both, on modelled hosts. What the
 * world does to them are the methods named after faults: of the {@linkplain #master master}, of
 * {@linkplain #workers workers}, {@linkplain #machines machines} and {@linkplain #links links}, and
 * of what is {@linkplain #saved saved}.
 */
public final class Cluster {
  private final World world;
  private final Hosts hosts;
  private final JobConfig config;
  private final Costs costs;
  private final Saving saving;
  private final SharedStorage storage = new SharedStorage();
  private final ClusterListener listener;
  private final int size;
  private final Masters master;
  private final TimeSkipping calm;
  private final Groups groups;
  private final List<SimulatedNode> nodes;
  private final List<NodeId> ids; // theirs
  private final RecurringMap<NodeId, SimulatedNode> byId = new RecurringMap<>();
  private final HashMap<PeerId, NodeId> byPeer = new HashMap<>();
  private final WorkerFaults workers;
  private final MachineFaults machines;
  private final LinkFaults links;
  private final SavedStates saved;
  private SimulatedScheduler scheduler; // null: every node belongs to the job
  private CommandRanks commands = CommandRanks.NONE;
  private IntFunction<List<String>> domains = node -> List.of();

  /**
   * @param hosts makes the processes of {@code world}
   * @param saving checkpoints that the job makes itself
   * @param masters who decides
   * @param calm how the time passes in which nothing happens to a node
   * @param violations told of every broken invariant, in words
   */
  public Cluster(
      World world,
      Hosts hosts,
      JobConfig config,
      Costs costs,
      CheckpointModel checkpoints,
      Saving saving,
      int nodes,
      int slots,
      ClusterListener listener,
      Masters.Way masters,
      TimeSkipping.Way calm,
      Consumer<String> violations) {
    this.world = world;
    this.hosts = hosts;
    this.config = config;
    this.costs = costs;
    this.saving = saving;
    this.listener = listener;
    this.size = nodes;
    this.master = masters.in(world, this, violations);
    this.calm = calm.in(world, this);
    this.groups =
        new Groups(
            world, this, costs, checkpoints, saving, storage, config.job(), this.calm, listener);
    this.nodes =
        IntStream.range(0, nodes).mapToObj(n -> new SimulatedNode(world, this, n, slots)).toList();
    this.ids = this.nodes.stream().map(SimulatedNode::id).toList();
    for (var node : this.nodes) {
      byId.put(node.id(), node);
      byPeer.put(node.peer(), node.id());
    }
    this.workers = new WorkerFaults(world, this);
    this.machines = new MachineFaults(world, this);
    this.links = new LinkFaults(world, this);
    this.saved = new SavedStates(world, this);
    world.whenSilent(peer -> links.silent(node(byPeer.get(peer))));
  }

  /** Call before it starts: what each node fails together with, outermost first. */
  public void domains(IntFunction<List<String>> ofNode) {
    domains = ofNode;
  }

  List<String> domains(int node) {
    return domains.apply(node);
  }

  /** Call before it starts, if the job is a command. */
  void commands(CommandRanks ranks) {
    commands = ranks;
  }

  CommandRanks commands() {
    return commands;
  }

  /** Each checkpoint, named by the generation that has saved it. */
  List<StateId> storedStates() {
    return storage.all().stream().map(one -> new StateId(one.generation(), one.step())).toList();
  }

  /** As {@link ClusterListener#resumed}. */
  void resumes(long generation, long startStep, List<StateId> sound, List<StateId> stored) {
    storage.began(generation, startStep);
    listener.resumed(nowNs(), generation, startStep, sound, stored);
  }

  public void start() {
    master.start();
    nodes.stream()
        .filter(node -> scheduler == null || scheduler.has(node))
        .forEach(SimulatedNode::boot);
  }

  /** Call before it starts: the job has so many of the nodes, and may request the others. */
  public void scheduledBy(SimulatedScheduler.Queue queue, int allocated) {
    scheduler = new SimulatedScheduler(world, this, queue, Math.min(size, allocated));
  }

  /** Empty unless the job may request nodes. */
  public Optional<SimulatedScheduler> scheduler() {
    return Optional.ofNullable(scheduler);
  }

  // ---- what it is made of

  public Hosts hosts() {
    return hosts;
  }

  public JobConfig config() {
    return config;
  }

  public Costs costs() {
    return costs;
  }

  public ClusterListener listener() {
    return listener;
  }

  long nowNs() {
    return world.nowNs();
  }

  Saving saving() {
    return saving;
  }

  SharedStorage storage() {
    return storage;
  }

  TimeSkipping calm() {
    return calm;
  }

  public Groups groups() {
    return groups;
  }

  /** How many nodes there are. */
  public int size() {
    return size;
  }

  public List<SimulatedNode> nodes() {
    return nodes;
  }

  public SimulatedNode node(NodeId id) {
    return byId.get(id);
  }

  SimulatedNode node(int number) {
    return nodes.get(number);
  }

  /** Its name, without a look at the node. */
  public NodeId id(int number) {
    return ids.get(number);
  }

  /** The same, by its process. */
  NodeId id(PeerId agent) {
    return byPeer.get(agent);
  }

  /** Something happens that all nodes notice. */
  void disturbAll() {
    nodes.forEach(node -> node.calm().disturb());
  }

  // ---- what the world does to it

  public Masters master() {
    return master;
  }

  public WorkerFaults workers() {
    return workers;
  }

  public MachineFaults machines() {
    return machines;
  }

  public LinkFaults links() {
    return links;
  }

  public SavedStates saved() {
    return saved;
  }

  // ---- what is known of it

  /** Null while the job goes on. */
  public Result result() {
    return master.result();
  }

  /** Newest step of the newest group. */
  public long committed() {
    return groups.committed();
  }

  /** What the newest group has done so far, null when it does not train. */
  public ClusterListener.Trained training() {
    return groups.training();
  }
}
