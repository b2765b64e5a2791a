package dev.muster.master.job;

import static dev.muster.master.job.JobFixtures.savingLocally;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.master.job.journal.JournalEntry;
import dev.muster.master.job.state.JobAction;
import dev.muster.master.job.state.JobConfig;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.virtual.VirtualEffects;
import dev.muster.master.wiring.JournalSnapshots;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.PeerId;
import dev.muster.protocol.RunId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.ForwardingEffects;
import dev.muster.protocol.core.Observation;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.SpecFixtures;
import dev.muster.protocol.message.Message;
import dev.muster.protocol.message.NodeHistory;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.message.ToMaster.Milestone;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.Result;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;

/**
 * A job core whose agents say what the test says, and nothing else but beats; time passes when the
 * test says so.
 */
public final class DrivenJob {
  public static final long SECOND = 1_000_000_000L;
  static final long LEASE_NS = 15 * SECOND;
  private static final long BEAT_NS = SECOND / 2;
  private static final long TRIED_NS = 3 * SECOND;
  private static final long KNOCK_NS = 200_000_000;

  private final VirtualEffects<JobEvent> time = new VirtualEffects<>();
  private final List<ToAgent.Form> forms = new ArrayList<>();
  private final List<WorkerId> killed = new ArrayList<>();
  private final Map<NodeId, Generation> revoked = new LinkedHashMap<>();
  private final List<ToAgent.Persist> persists = new ArrayList<>();
  private final List<ToAgent.SaveEvery> saveOrders = new ArrayList<>();
  private final Map<Long, ToAgent.Salvage> salvages = new LinkedHashMap<>();
  private final Map<Long, NodeId> salvagers = new LinkedHashMap<>();
  private final TreeMap<NodeId, ToAgent.CheckStorage> storageChecks = new TreeMap<>();
  private Result result;
  private JobAction.Publish published;
  private long salvageOrders;
  private final List<ToAgent.Copy> copies = new ArrayList<>();
  private final List<ToAgent.Lend> lent = new ArrayList<>();
  private final List<ToAgent.DatasetReply> replies = new ArrayList<>();
  private final List<JobAction.Answer> answers = new ArrayList<>();
  private final List<NodeId> shutDown = new ArrayList<>();
  private final List<NodeId> halted = new ArrayList<>();
  private final List<ToAgent.Halt> halts = new ArrayList<>();
  private long graceNs;
  private final List<ToAgent.Shutdown> shutdowns = new ArrayList<>();
  private final List<ToAgent.Fetch> fetches = new ArrayList<>();
  private final List<WorkerId> launched = new ArrayList<>();
  private final List<PeerId> welcomed = new ArrayList<>();
  private final List<WorkerId> refused = new ArrayList<>();
  private final List<NodeId> asked = new ArrayList<>();
  private final List<ToAgent.CommitCheckpoint> commits = new ArrayList<>();
  private final Set<NodeId> closed = new HashSet<>();
  private final Map<NodeId, Long> beating = new LinkedHashMap<>(); // with their incarnation
  private final List<JournalEntry> journal = new ArrayList<>();
  private final Set<List<NodeId>> blocked = new HashSet<>(); // from, to
  private int trials;
  private final TriedNodes tried = new TriedNodes();
  private final JobConfig config;
  private final Set<NodeId> dark = new HashSet<>(); // hosts without power
  private boolean apart;
  private int slots = 4;
  private boolean doors;
  private int ranks;
  private Map<String, String> terms = Map.of();
  private final List<ToAgent.Launch> launches = new ArrayList<>();
  private final List<Message> sent = new ArrayList<>();
  private final List<ToAgent.Reload> reloads = new ArrayList<>();
  private final DrivenStandIns standIns = new DrivenStandIns(this::tellSoon, launched, killed);
  private long told;
  private Job core;
  private long beats;

  private final ForwardingEffects<JobEvent> fx =
      new ForwardingEffects<>() {
        @Override
        public void send(PeerId to, Message message) {
          sent.add(message);
          var addressee = new NodeId(to.name().substring("agent:".length()));
          if (config.job().worker().hasStandIns() && beating.containsKey(addressee)) {
            standIns.obeys(addressee, message);
          }
          if (message instanceof ToAgent.Form form && !forms.contains(form)) {
            forms.add(form);
          } else if (message instanceof ToAgent.Kill kill) {
            killed.add(kill.worker());
            graceNs = kill.graceNs();
          } else if (message instanceof ToAgent.Reload reload) {
            reloads.add(reload);
          } else if (message instanceof ToAgent.Persist persist) {
            persists.add(persist);
          } else if (message instanceof ToAgent.SaveEvery order) {
            saveOrders.add(order);
          } else if (message instanceof ToAgent.Salvage salvage) {
            salvageOrders++;
            salvages.put(salvage.order(), salvage);
            salvagers.put(salvage.order(), new NodeId(to.name().substring("agent:".length())));
          } else if (message instanceof ToAgent.Copy copy) {
            copies.add(copy);
          } else if (message instanceof ToAgent.Fetch fetch) {
            fetches.add(fetch);
          } else if (message instanceof ToAgent.CommitCheckpoint commit) {
            commits.add(commit);
          } else if (message instanceof ToAgent.Welcome) {
            welcomed.add(to);
          } else if (message instanceof ToAgent.Launch launch) {
            if (!welcomed.contains(to)) {
              refused.add(launch.worker());
            }
            if (!config.job().worker().hasStandIns()) {
              launched.add(launch.worker());
            }
            launches.add(launch);
          } else if (message instanceof ToAgent.TryPeers order) {
            var node = new NodeId(to.name().substring("agent:".length()));
            trials++;
            timer("tried/" + node + "/" + order.trial(), TRIED_NS, tried(node, order));
          } else if (message instanceof ToAgent.TryNode order) {
            var node = new NodeId(to.name().substring("agent:".length()));
            tried
                .answer(node, order)
                .ifPresent(told ->
                    timer(
                        "tried/" + node + "/" + order.trial(),
                        TriedNodes.ANSWER_NS,
                        new JobEvent.FromAgent(node, told)));
          } else if (message instanceof ToAgent.OpenStore open) {
            var node = new NodeId(to.name().substring("agent:".length()));
            var opened = new ToMaster.StoreOpened(node, open.generation(), "127.0.0.1:4711", "");
            timer("opened", 0, new JobEvent.FromAgent(node, opened));
          } else if (message instanceof ToAgent.ListCheckpoints) {
            asked.add(new NodeId(to.name().substring("agent:".length())));
          } else if (message instanceof ToAgent.CheckStorage check) {
            storageChecks.put(new NodeId(to.name().substring("agent:".length())), check);
          } else if (message instanceof ToAgent.DatasetReply reply) {
            replies.add(reply);
          } else if (message instanceof ToAgent.Lend lend) {
            lent.add(lend);
          } else if (message instanceof ToAgent.Halt halt) {
            halts.add(halt);
            halted.add(new NodeId(to.name().substring("agent:".length())));
          } else if (message instanceof ToAgent.SaveLast last) {
            revoked.put(new NodeId(to.name().substring("agent:".length())), last.generation());
          } else if (message instanceof ToAgent.Shutdown shutdown) {
            graceNs = shutdown.graceNs();
            shutdowns.add(shutdown);
            shutDown.add(new NodeId(to.name().substring("agent:".length())));
          } else if (message instanceof ToAgent.Knock(var number, var door)) {
            var node = new NodeId(to.name().substring("agent:".length()));
            boolean answered = !dark.contains(new NodeId(door.substring(0, door.indexOf(':'))));
            var told = new ToMaster.Knocked(node, number, answered);
            if (!dark.contains(node)) {
              timer("knock-" + number, answered ? 0 : KNOCK_NS, new JobEvent.FromAgent(node, told));
            }
          } else if (message instanceof ToAgent.Revoke revoke) {
            revoked.put(new NodeId(to.name().substring("agent:".length())), revoke.generation());
          }
        }

        @Override
        public void perform(Action action) {
          if (action instanceof JobAction.Answer answer) {
            answers.add(answer);
          } else if (action instanceof JobAction.Finish finish) {
            result = finish.result();
          } else if (action instanceof JobAction.Publish publish) {
            published = publish;
          }
        }

        @Override
        public void persist(Object entry, JobEvent done) {
          journal.add((JournalEntry) entry);
          if (done != null) {
            timer("durable", 0, done);
          }
        }
      };

  public DrivenJob(int workers, int minWorkers, int nodes) {
    this(config(workers, minWorkers, nodes, JobSpec.Checkpoint.OFF));
  }

  public DrivenJob(JobConfig config) {
    this(config, List.of(new JobEvent.Started(1, false, 0, false)));
  }

  private DrivenJob(JobConfig config, List<JobEvent> first) {
    this.config = config;
    core = new Job(config);
    fx.over(time);
    first.forEach(this::happens);
  }

  /** The first leader of a named run's round, which believes these nodes to be alive. */
  static DrivenJob ofRound(JobConfig config, NodeId... living) {
    return new DrivenJob(
        config,
        List.of(new JobEvent.EpochBegun(List.of(living)), new JobEvent.Started(1, true, 0, false)));
  }

  /** An agent of a named run registers. */
  void registers(
      NodeId node,
      Generation seen,
      NodeHistory history,
      List<ToMaster.WorkerReport> workers,
      ToMaster.Snapshot... snapshots) {
    beating.put(node, 1L);
    says(
        node,
        new ToMaster.Register(
            node,
            1,
            "host",
            slots,
            seen,
            workers,
            List.of(snapshots),
            bulk(node),
            List.of(),
            "",
            "",
            0,
            Map.of(),
            history));
  }

  public static JobConfig config(
      int workers, int minWorkers, int nodes, JobSpec.Checkpoint checkpoint) {
    return config(spec(workers, minWorkers, true).with(checkpoint), nodes);
  }

  /** Of a plain command. */
  public static JobConfig plain(int workers, int nodes) {
    return plain(workers, workers, nodes);
  }

  public static JobConfig plain(int workers, int minWorkers, int nodes) {
    return config(spec(workers, minWorkers, false), nodes);
  }

  public static JobConfig config(JobSpec spec, int nodes) {
    return JobConfig.of(new RunId("driven"), spec, nodes, LEASE_NS, BEAT_NS).tryingNodes(false);
  }

  /** Of a PyTorch script that keeps its processes. */
  static JobConfig script(int workers) {
    return config(spec(workers, workers, true, JobSpec.Groups.TRAINER), 1);
  }

  /** The same with its ranks laid out, which shrinks when one is lost. */
  static JobConfig script(int workers, int minWorkers, String mesh) {
    var spec = spec(workers, minWorkers, true, JobSpec.Groups.TRAINER, false, Map.of("mesh", mesh));
    return config(spec, 1);
  }

  /** Of a trainer whose ranks each hold a part, and which may go on in another layout. */
  static JobConfig inParts(int workers, int nodes, String mesh) {
    var settings = Map.of("mesh", mesh, "fewest-parts", "1");
    var spec = spec(workers, 1, true, JobSpec.Groups.AGENT, true, settings);
    var saving = savingLocally(10, 0, 1, 0, "");
    return config(spec.with(saving), nodes).trainingMeanwhile(true);
  }

  private static JobSpec spec(int workers, int minWorkers, boolean managed) {
    return spec(workers, minWorkers, managed, JobSpec.Groups.AGENT);
  }

  private static JobSpec spec(int workers, int minWorkers, boolean managed, JobSpec.Groups groups) {
    return spec(workers, minWorkers, managed, groups, true, Map.of());
  }

  private static JobSpec spec(
      int workers,
      int minWorkers,
      boolean managed,
      JobSpec.Groups groups,
      boolean replace,
      Map<String, String> settings) {
    return SpecFixtures.unsavedJob(
        "driven",
        1,
        1_000,
        workers,
        minWorkers,
        0,
        replace,
        3,
        100,
        60 * SECOND,
        SECOND,
        60 * SECOND,
        SECOND,
        new JobSpec.Hang(3, 2 * SECOND),
        List.of(),
        new JobSpec.WorkerSpec(
            managed,
            List.of("x"),
            Map.of(),
            settings,
            1 << 20,
            JobSpec.Gpus.OFF,
            JobSpec.Store.AGENT,
            groups));
  }

  /**
   * The master is killed, and another one goes on from the first so many entries of its journal.
   */
  public void masterReplaced(int entries) {
    journal.subList(entries, journal.size()).clear();
    beating.clear();
    core = new Job(config);
    core.replay(journal);
    happens(new JobEvent.Started(2, true, 0, true));
  }

  public List<JournalEntry> journal() {
    return journal;
  }

  public int journaled() {
    return journal.size();
  }

  /** Whose processes agents were told to start. */
  public List<WorkerId> launched() {
    return launched;
  }

  /** Returns the workers that an agent would not start, because it had not been welcomed. */
  List<WorkerId> refused() {
    return refused;
  }

  /** The newest check of each node, until the test removes it. */
  public TreeMap<NodeId, ToAgent.CheckStorage> storageChecks() {
    return storageChecks;
  }

  /** Who was asked what is on storage. */
  public List<NodeId> asked() {
    return asked;
  }

  void happens(JobEvent event) {
    core.on(event, fx);
    passNs(0);
  }

  private void passNs(long ns) {
    time.advance(ns, (event, _) -> core.on(event, fx));
  }

  /** Time in which every node that registered and did not fall silent beats. */
  public void passes(long ns) {
    for (long leftNs = ns; leftNs > 0; leftNs -= BEAT_NS) {
      beating.keySet().forEach(node -> beats(node, Generation.NONE, -1));
      passNs(BEAT_NS);
    }
  }

  /** The master handles nothing for so long, and then its timers first. */
  void stalls(long ns) {
    time.stall(ns);
    passNs(0);
  }

  public void beats(NodeId node, Generation generation, long step) {
    standIns.beats(node);
    var digest =
        new ToMaster.NodeDigest(
            node, beating.get(node), ++beats, generation, step, step, Double.NaN, 0);
    says(node, new ToMaster.Beat(List.of(digest)));
  }

  void registers(NodeId node, long incarnation, ToMaster.WorkerReport... workers) {
    registers(node, incarnation, List.of(workers), List.of());
  }

  public void registers(NodeId node, long incarnation, ToMaster.Snapshot... snapshots) {
    registers(node, incarnation, List.of(), List.of(snapshots));
  }

  public void registers(NodeId node, long incarnation) {
    registers(node, incarnation, List.of(), List.of());
  }

  private void registers(
      NodeId node,
      long incarnation,
      List<ToMaster.WorkerReport> workers,
      List<ToMaster.Snapshot> snapshots) {
    beating.put(node, incarnation);
    standIns.registers(node, workers);
    var seen = Generation.NONE;
    says(
        node,
        new ToMaster.Register(
            node,
            incarnation,
            "host",
            slots,
            seen,
            workers,
            snapshots,
            closed.contains(node) ? "" : bulk(node),
            List.of(),
            apart ? node.name() : "",
            doors ? node.name() + ":1" : "",
            ranks,
            terms,
            null));
  }

  /** Nodes that register from now on have a line of their own, and room for a spare. */
  DrivenJob withLine(int ownRanks, Map<String, String> ownTerms) {
    ranks = ownRanks;
    terms = ownTerms;
    return withSlots(ownRanks + 1);
  }

  List<ToAgent.Launch> launches() {
    return launches;
  }

  /** Nodes that register from now on are machines of their own. */
  DrivenJob apart() {
    apart = true;
    return this;
  }

  /** Nodes that register from now on run so many workers at most. */
  public DrivenJob withSlots(int most) {
    slots = most;
    return this;
  }

  private JobEvent tried(NodeId node, ToAgent.TryPeers order) {
    var unreached =
        order.peers().stream()
            .map(ToAgent.Peer::node)
            .filter(peer -> blocked.contains(List.of(node, peer)))
            .toList();
    var problems =
        unreached.isEmpty()
            ? List.<ToMaster.Unreached>of()
            : List.of(new ToMaster.Unreached("timed out", unreached));
    return new JobEvent.FromAgent(node, new ToMaster.PeersTried(node, order.trial(), problems));
  }

  /** From now on a node cannot connect to another one. */
  void blocks(NodeId from, NodeId to) {
    blocked.add(List.of(from, to));
  }

  /** All nodes can connect to each other again. */
  void unblocks() {
    blocked.clear();
  }

  /** What comes of the trials of nodes. */
  TriedNodes tried() {
    return tried;
  }

  /** How many orders to connect to others nodes were given. */
  int trials() {
    return trials;
  }

  /** The same, and they can find out whether the other hosts have power. */
  DrivenJob withDoors() {
    doors = true;
    return apart();
  }

  /** The host is gone, and nobody is told. */
  void losesPower(NodeId node) {
    dark.add(node);
    fallsSilent(node);
  }

  /** Has no store: nobody fetches from it, and it fetches from nobody. */
  public DrivenJob withoutStore(NodeId node) {
    closed.add(node);
    return this;
  }

  /** Where the store of a node's snapshots is reached. */
  public static String bulk(NodeId node) {
    return "127.0.0.1:" + (4000 + node.name().charAt(0));
  }

  /** Its link ends, and it does not come back. */
  public void loses(NodeId node) {
    fallsSilent(node);
    happens(new JobEvent.LinkLost(node, "reset"));
  }

  public void fallsSilent(NodeId node) {
    beating.remove(node);
  }

  public void says(NodeId node, ToMaster message) {
    if (config.job().worker().hasStandIns()) {
      standIns.says(node, message);
      passNs(0);
    } else {
      happens(new JobEvent.FromAgent(node, message));
    }
  }

  private void tellSoon(NodeId node, ToMaster message) {
    fx.timer("told/" + ++told, 0, new JobEvent.FromAgent(node, message));
  }

  /** The node of a named run has started these stand-ins under earlier masters. */
  void runs(NodeId node, ToAgent.Form form) {
    standIns.runs(node, form);
  }

  public void ready(WorkerId worker) {
    says(worker.node(), new ToMaster.WorkerReady(worker, 1, "tokens", false, ""));
  }

  /** Every node of the newest group has made its first step, and then others until {@code step}. */
  public void trains(long step) {
    var group = latestForm().group();
    for (var milestone : Milestone.values()) {
      for (var node : group.nodes()) {
        says(node, new ToMaster.Reached(node, group.generation(), milestone, 1));
      }
    }
    group.nodes().forEach(node -> beats(node, group.generation(), step));
  }

  /** Returns all commands of a type, in order. */
  public <M> List<M> sent(Class<M> type) {
    return sent.stream().filter(type::isInstance).map(type::cast).toList();
  }

  /** Continues with a core that was read from a snapshot of the present one. */
  public void compacted() {
    var carried = core.carryForward(fx).orElseThrow();
    try {
      core = JournalSnapshots.job(JournalSnapshots.of(core, config, carried), config);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  public ToAgent.Form latestForm() {
    return forms.getLast();
  }

  /** Whom an agent was told to kill, once for each order. */
  public List<WorkerId> killed() {
    return killed;
  }

  /** Orders to bring a step to storage; one for each node. */
  public List<ToAgent.SaveEvery> saveOrders() {
    return saveOrders;
  }

  public List<ToAgent.Persist> persists() {
    return persists;
  }

  /** Who was told to write which shards of a state that is left, newest order last. */
  public List<NodeId> salvagers() {
    return List.copyOf(salvagers.values());
  }

  /** With those that were sent again. */
  public long salvageOrders() {
    return salvageOrders;
  }

  public List<ToAgent.Salvage> salvages() {
    return List.copyOf(salvages.values());
  }

  /** The node has done its newest such order. */
  public void salvaged(NodeId node, String problem) {
    long order =
        salvagers.entrySet().stream()
            .filter(e -> e.getValue().equals(node))
            .mapToLong(Map.Entry::getKey)
            .max()
            .orElseThrow();
    says(node, new ToMaster.Salvaged(node, order, problem));
  }

  /** Returns what the job shows of itself. */
  public Progress progress() {
    return published.progress();
  }

  /** Null before the end. */
  public Result result() {
    return result;
  }

  /** An ended job goes on under another master. */
  public void reopened() {
    reopened(config.job().workers());
  }

  /** The same on as many ranks. */
  public void reopened(int workers) {
    beating.clear();
    result = null;
    core = new Job(config);
    assertThat(core.replay(journal)).isEmpty();
    assertThat(core.reopenable()).isTrue();
    core.resize(config.with(new JobEvent.Resized(workers, workers, 0, config.agents())))
        .ifPresent(this::happens);
    happens(new JobEvent.Reopened(2, 0));
  }

  /** Orders to copy a step to peers; one for each node. */
  public List<ToAgent.Copy> copies() {
    return copies;
  }

  public List<ToAgent.Fetch> fetches() {
    return fetches.stream().filter(fetch -> !fetch.equals(fetch.early())).toList();
  }

  /** Returns the orders to fetch for which no group waits. */
  public List<ToAgent.Fetch> earlyFetches() {
    return fetches.stream().filter(fetch -> fetch.equals(fetch.early())).toList();
  }

  public List<ToAgent.CommitCheckpoint> commits() {
    return commits;
  }

  /** Ranges, in the order in which they were lent. */
  public List<ToAgent.DatasetReply> replies() {
    return replies;
  }

  public List<ToAgent.Lend> lent() {
    return lent;
  }

  /** Whose members were to come to stand. */
  public List<NodeId> halted() {
    return halted;
  }

  /** The orders to halt, one for each node. */
  List<ToAgent.Halt> halts() {
    return halts;
  }

  /** What the workers that were ended last were given. */
  public long graceNs() {
    return graceNs;
  }

  /** What a node was told last to revoke; null: nothing. */
  public Generation revoked(NodeId node) {
    return revoked.get(node);
  }

  /** How many groups have been formed. */
  public int groups() {
    return forms.size();
  }

  public List<ToAgent.Shutdown> shutdowns() {
    return shutdowns;
  }

  /** Which nodes were told to end their workers and go. */
  public List<NodeId> shutDown() {
    return shutDown;
  }

  public void stopRequested() {
    happens(new JobEvent.StopRequested("stopped by a test"));
  }

  /** What an operator who asks for a checkpoint is told. */
  public JobAction.Answer checkpointRequested() {
    happens(new JobEvent.CheckpointRequested(answers.size() + 1, "asked by a test"));
    return answers.getLast();
  }

  /** What an operator who wants a pause, or its end, is told. */
  public JobAction.Answer paused(boolean on) {
    happens(new JobEvent.PauseRequested(answers.size() + 1, on, "asked by a test"));
    return answers.getLast();
  }

  /** Returns what an operator who wants a reload is told; null keeps the arguments. */
  JobAction.Answer reloaded(List<String> arguments) {
    happens(new JobEvent.ReloadRequested(answers.size() + 1, arguments, Map.of(), "a test"));
    return answers.getLast();
  }

  List<ToAgent.Reload> reloads() {
    return reloads;
  }

  /** What one who wants another size is told. */
  public JobAction.Answer resized(int workers, int spares) {
    happens(new JobEvent.ResizeRequested(answers.size() + 1, workers, spares, "asked by a test"));
    return answers.getLast();
  }

  /** Entries of the journal whose decisions a fresh core does not repeat. */
  public List<JournalEntry> differentInReplay() {
    return new Job(config).replay(journal);
  }

  /** What was decided, for messages of assertions. */
  public String notes() {
    return time.notes().stream()
        .map(Observation::text)
        .reduce("", (all, note) -> all + "\n" + note);
  }

  JobAction.Answer rested(NodeId node, boolean on) {
    happens(new JobEvent.RestRequested(answers.size() + 1, node, on, "asked by a test"));
    return answers.getLast();
  }
}
