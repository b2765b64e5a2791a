package dev.muster.master.job.group;

import dev.muster.master.budget.Failure;
import dev.muster.master.budget.FailureKind;
import dev.muster.master.budget.Kill;
import dev.muster.master.budget.PeerLoss;
import dev.muster.master.job.end.JobEndDecision;
import dev.muster.master.job.end.Restarts;
import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.Node;
import dev.muster.master.job.fleet.Seating;
import dev.muster.master.job.fleet.Worker;
import dev.muster.master.job.resume.LoadReport;
import dev.muster.master.job.resume.ScriptResumes;
import dev.muster.master.job.saving.Checkpointing;
import dev.muster.master.job.state.AnomalyLog;
import dev.muster.master.job.state.BadStepPolicy;
import dev.muster.master.job.state.Drain;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobState;
import dev.muster.master.job.state.Phase;
import dev.muster.master.job.state.Regroup;
import dev.muster.master.job.state.StatusLine;
import dev.muster.master.job.state.StepProgress;
import dev.muster.master.job.state.WorkerNote;
import dev.muster.master.job.state.WorkersPerNode;
import dev.muster.master.rendezvous.Rendezvous;
import dev.muster.protocol.Exit;
import dev.muster.protocol.Generation;
import dev.muster.protocol.Group;
import dev.muster.protocol.Member;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.core.Observation;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.ScriptStart;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.Anomaly;
import dev.muster.protocol.run.JobDetail.Doing;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.stream.IntStream;

/**
 * A group of plain commands: ranks are given at launch and cannot change, so one failure ends and
 * restarts them all, as torchrun does. Exit code 0 of every rank ends the job.
 */
public final class CommandGroup implements GroupLife {
  private static final int SIGKILL = 9;
  private static final long LEFT_ALONE_NS = 5_000_000_000L;
  private static final long IGNORED_NS = 500_000_000L; // time to learn which rank failed first

  private final JobState state;
  private final StepProgress steps;
  private final Fleet fleet;
  private final AgentCommands orders;
  private final WorkersPerNode shares;
  private final transient JobMesh mesh;
  private final StatusLine status;
  private final BadStepPolicy losses;
  private final JobEndDecision ending;
  private final Restarts backoff;
  private final ConnectivityChecks reach;
  private final HealthCheckScheduler fitness;
  private final CommandStore store;
  private final Drain drain;
  private final AnomalyLog anomalies;
  private final CommandCheckpoints checkpoints;
  private final ScriptResumes resumes;
  private final Reloads reloads;
  private int restarts = -1;
  private boolean tellsSteps; // has done so once

  /** A rank that lost a peer, until the peer is found or all have ended; null: none. */
  private Failure bystander;

  private String bystanderText = "";
  private long revokedNs;
  private Generation halted = Generation.NONE; // the newest that has ended without a failure

  /**
   * Creates the group of a job whose ranks are restarted together.
   *
   * @param steps that ranks tell which say how far they are
   * @param shares how many ranks one node gets
   * @param reach asked before ranks are started
   * @param fitness likewise, before the first ones
   */
  public CommandGroup(
      JobState state,
      StepProgress steps,
      Fleet fleet,
      AgentCommands orders,
      WorkersPerNode shares,
      StatusLine status,
      BadStepPolicy losses,
      JobEndDecision ending,
      Restarts backoff,
      ConnectivityChecks reach,
      HealthCheckScheduler fitness,
      Drain drain,
      AnomalyLog anomalies,
      CommandCheckpoints checkpoints,
      ScriptResumes resumes,
      Reloads reloads) {
    this.state = state;
    this.steps = steps;
    this.fleet = fleet;
    this.orders = orders;
    this.shares = shares;
    this.mesh = new JobMesh(state, fleet);
    this.status = status;
    this.losses = losses;
    this.ending = ending;
    this.backoff = backoff;
    this.reach = reach;
    this.fitness = fitness;
    this.drain = drain;
    this.anomalies = anomalies;
    this.checkpoints = checkpoints;
    this.resumes = resumes;
    this.reloads = reloads;
    this.store = new CommandStore(state, fleet, orders, status);
  }

  @Override
  public Checkpointing checkpoints() {
    return checkpoints;
  }

  @Override
  public Reloads reloads() {
    return reloads;
  }

  @Override
  public void savesFiles(ToMaster.SavesFiles report, Effects<JobEvent> fx) {
    checkpoints.savesFiles(report, fx);
  }

  /** A failed load is charged to no rank, because the rule for resuming limits the attempts. */
  @Override
  public void restoreFailed(ToMaster.RestoreFailed failed, Effects<JobEvent> fx) {
    String problem = failed.problem();
    if (state.phase() != Phase.TRAINING
        || !state.isNewest(failed.generation())
        || !LoadReport.isOfScript(problem)) { // an earlier release has journaled failed fetches
      return;
    }
    if (!LoadReport.isRefusal(problem)) {
      fx.note("restore.failed", LoadReport.text(problem));
    }
    if (reloads.fails(
        LoadReport.text(problem), "", fx)) { // the new code is at fault, not the state
      resumes.forget();
      revoke(LoadReport.text(problem), "a saved state did not load", 0, fx);
    } else if (!LoadReport.endsJob(resumes.failed(failed.node(), problem).orElse(""), ending, fx)) {
      revoke(LoadReport.text(problem), "a saved state did not load", 0, fx);
    }
  }

  /** It cannot go back: only its scripts know what they load. */
  @Override
  public void lossNotFinite(ToMaster.LossNotFinite told, Effects<JobEvent> fx) {
    if (state.phase() != Phase.TRAINING || !told.generation().equals(state.group().generation())) {
      return;
    }
    losses.told(told).ifPresent(text -> fx.note("loss.not-finite", text));
    var decision = losses.decide(state.config().lossRule(), step -> OptionalLong.empty());
    if (decision instanceof BadStepPolicy.Decision.Stop(var reason)) {
      ending.diverged(reason, fx);
    }
  }

  @Override
  public void anomaly(ToMaster.Anomaly found, Effects<JobEvent> fx) {
    if (found.kind().equals(Anomaly.COLLECTIVE_MISMATCH)) {
      mismatch(found, fx);
    } else {
      anomalies.report(found, fx);
    }
    if (found.kind().equals(Anomaly.LOSS_SPIKE)
        && losses.spiked(found, state.spec().checks().lossSpike(), false, _ -> OptionalLong.empty())
            instanceof BadStepPolicy.Decision.Stop(var reason)) {
      ending.diverged(reason, fx);
    }
  }

  private void mismatch(ToMaster.Anomaly found, Effects<JobEvent> fx) {
    long number = anomalies.record(found, "", fx);
    if (state.phase() == Phase.TRAINING && state.isNewest(found.generation())) {
      Mismatches.charge(found, state.group(), ending, fx)
          .ifPresent(cause -> {
            anomalies.amend(number, "all ranks are restarted");
            revoke(cause, cause, graceNs(), fx);
          });
    }
  }

  @Override
  public void gather(Effects<JobEvent> fx) {
    fitness.look(fx);
    reach.look(fx);
    shares.addUpNodes();
    checkpoints.look(fx);
    if (state.phase() == Phase.JOINING && !nodesUsable()) {
      store.close(fx); // a node of the group went before anything ran
      state.enter(Phase.GATHERING);
    }
    if (!drain.isEmpty() && !state.ending() && drain.settled(fx)) {
      makeWay(fx);
    }
    if (reloads.wantsEnd() || state.paused()) {
      regroup(state.paused() ? "the job is paused" : Reloads.CAUSE, fx);
    }
    if (state.phase() == Phase.TRAINING) {
      grow(fx);
    }
    if (state.phase() != Phase.GATHERING || !fleet.isEmpty() || !reloads.allowsGroup(fx)) {
      return;
    }
    if (state.paused()) {
      status.says(Doing.WAITING, QuorumWait.PAUSED, fx);
      return;
    }
    if (backoff.backOff(fx)) {
      status.says(Doing.WAITING, Restarts.WAITING, fx);
      return;
    }
    long heldBackNs = store.heldBackNs(fx.nowNs());
    if (heldBackNs > 0) {
      fx.timer("recheck", heldBackNs, new JobEvent.Recheck());
      return;
    }
    var places = places(fx.nowNs());
    var view =
        new Regroup.View(
            0,
            places.size(),
            free -> sinceNs(places, free),
            size -> seated(faster(places, size), places),
            0,
            state.firstGroup() || nodesCome(places),
            state.gatheringSinceNs());
    switch (Regroup.decide(view, state.config().regroup(), state.files(), fx.nowNs())) {
      case Rendezvous.Decision.Form(var workers, var reason) -> {
        if (reach.tried(nodes(workers), fx) && fitness.passed(fx)) {
          form(workers, reason, fx);
        }
      }
      case Rendezvous.Decision.Wait(var afterNs, var reason) -> {
        status.waiting(reason + fitness.remark(), fx);
        fitness.waits(fx);
        fx.timer("recheck", afterNs, new JobEvent.Recheck());
      }
      case Rendezvous.Decision.GiveUp(var reason) ->
          ending.giveUp(
              "no group: generation=" + state.highest() + " " + reason + fitness.remark(), fx);
    }
  }

  /** Nodes that have given notice go once no rank runs there, and none needs their store. */
  private void makeWay(Effects<JobEvent> fx) {
    if (state.phase() == Phase.TRAINING && leaverHasRanks()) {
      stopForDrain(fx);
    } else if (state.phase() != Phase.REVOKING) {
      drain.release(fx);
    }
  }

  private boolean leaverHasRanks() {
    return drain.nodes().stream().anyMatch(node -> !fleet.on(fleet.node(node)).isEmpty());
  }

  private void stopForDrain(Effects<JobEvent> fx) {
    halt(drain.cause(), Math.min(state.spec().graceNs(), drain.leftNs(fx.nowNs())), fx);
  }

  /** All ranks end as at a stop of the run, where they may save their step. */
  private void halt(String cause, long graceNs, Effects<JobEvent> fx) {
    halted = state.group().generation();
    orders.send(state.group(), new ToAgent.Halt(halted), fx);
    revoke(cause, cause, graceNs, fx);
  }

  /** Nothing presses, so the ranks get the time for a long step and for their save. */
  @Override
  public void regroup(String cause, Effects<JobEvent> fx) {
    if (state.phase() == Phase.TRAINING) {
      halt(cause, Math.max(state.spec().graceNs(), state.spec().stopWithinNs()), fx);
    } else if (state.phase() == Phase.JOINING || state.phase() == Phase.ORDERED) {
      store.close(fx);
      state.enter(Phase.GATHERING);
      fx.timer("recheck", 0, new JobEvent.Recheck());
    }
  }

  /** The signal that gave notice may have reached the ranks of that node as well. */
  private boolean endsWithLeaver(ToMaster.WorkerExited exited) {
    return state.phase() == Phase.TRAINING
        && drain.nodes().stream().anyMatch(state.group()::spans)
        && (exited.exit().terminated() || PeerLoss.in(exited.error()));
  }

  private List<WorkerId> faster(List<WorkerId> places, int size) {
    return SlowNodes.replaced(
        places.subList(0, size),
        places,
        worker -> fitness.slow().has(fleet.node(worker.node())),
        worker -> false);
  }

  /** Returns workers by rank. A mesh may take other places, to keep its tensor groups whole. */
  private List<WorkerId> seated(List<WorkerId> chosen, List<WorkerId> places) {
    var offered = places;
    if (shares.followsNodes() || !fitness.slow().isEmpty()) {
      var nodes = Set.copyOf(nodes(chosen));
      offered = places.stream().filter(place -> nodes.contains(place.node())).toList();
    }
    return mesh.seatConsecutively(chosen.size(), offered).orElseGet(() -> byNode(chosen));
  }

  private List<WorkerId> byNode(List<WorkerId> workers) {
    var sorted = new ArrayList<>(workers.stream().sorted().toList());
    if (shares.followsNodes()) {
      sorted.sort(Comparator.comparing(WorkerId::node, WorkersPerNode.BY_NODE_RANK));
    }
    return sorted;
  }

  private static List<NodeId> nodes(List<WorkerId> workers) {
    return workers.stream().map(WorkerId::node).distinct().sorted().toList();
  }

  /**
   * A group that is smaller than wanted takes in nodes that came later, once no more come: its
   * ranks begin again from what they have saved, as under torchrun.
   */
  private void grow(Effects<JobEvent> fx) {
    var own = state.group().nodes();
    var newcomers =
        fleet.nodes().stream().filter(n -> n.takesPart() && !own.contains(n.id)).toList();
    long sinceNs = newcomers.stream().mapToLong(n -> n.registeredNs()).max().orElse(Long.MAX_VALUE);
    boolean settled = !newcomers.isEmpty() && fx.nowNs() - sinceNs >= state.spec().lastCallNs();
    boolean allRun = fleet.count().members() == state.group().worldSize();
    var places = places(fx.nowNs());
    int size = state.files().atMost(Math.min(state.spec().workers(), places.size()));
    boolean larger = settled && allRun && size > state.group().worldSize();
    if (larger && !fitness.underWay() && reach.tried(nodes(places), fx)) {
      var names = newcomers.stream().map(n -> n.id.name()).toList();
      revoke(
          "%d ranks instead of %d, with nodes=%s".formatted(size, state.group().worldSize(), names),
          "the group grows",
          graceNs(),
          fx);
    }
  }

  /** A worker id for every free slot: node by node if ranks belong to nodes, otherwise spread. */
  private List<WorkerId> places(long nowNs) {
    if (shares.followsNodes()) {
      return shares.preferredNodes().stream()
          .flatMap(node ->
              IntStream.range(0, shares.capacity(node))
                  .mapToObj(slot -> new WorkerId(node.id, node.nextWorkerNumber() + slot)))
          .toList();
    }
    int share = Math.min(shares.mostRanks(), shares.ofNode(state.spec().workers(), nowNs));
    var free = new ArrayList<WorkerId>();
    for (var node : fleet.nodes()) {
      for (int slot = 0;
          node.takesPart() && !node.leaves() && slot < Math.min(node.slots(), share);
          slot++) {
        free.add(new WorkerId(node.id, node.nextWorkerNumber() + slot));
      }
    }
    return Seating.balanced(node -> 0, free);
  }

  /**
   * Returns whether a node has registered since gathering began, so that others may be on their way
   * too. After the mere loss of a node, the group waits for no other.
   */
  private boolean nodesCome(List<WorkerId> places) {
    return !places.isEmpty() && sinceNs(places, places.size()) >= state.gatheringSinceNs();
  }

  /** Since when so many of the places are free: a place is when its node registers. */
  private long sinceNs(List<WorkerId> places, int free) {
    return places.stream()
        .mapToLong(w -> fleet.node(w.node()).registeredNs())
        .sorted()
        .skip(free - 1)
        .findFirst()
        .orElseThrow();
  }

  private void form(List<WorkerId> workers, String reason, Effects<JobEvent> fx) {
    final var former = state.group();
    var members = new ArrayList<Member>();
    for (int rank = 0; rank < workers.size(); rank++) {
      members.add(new Member(workers.get(rank), rank));
    }
    if (restarts < 0 && state.nodesReturn()) { // a script must not take this for its first start
      restarts = (int) state.highest().number() - 1;
    }
    state.regroup(new Group(state.highest().next(), members));
    state.enter(Phase.ORDERED);
    state.awaitDurable(state.highest());
    noteFormed(reason, fx);
    mesh.report(former, state.group(), fx);
  }

  @Override
  public void adopt(AdoptedGroup adopted, Effects<JobEvent> fx) {
    state.regroup(adopted.group());
    restarts = adopted.restarts();
    state.enter(Phase.ORDERED);
    state.enter(Phase.TRAINING);
    checkpoints.adopted(adopted);
    noteFormed(AdoptedGroup.REASON, fx);
    status.says(Doing.TRAINING, "running", fx);
  }

  private void noteFormed(String reason, Effects<JobEvent> fx) {
    String text =
        "generation %s: %d ranks: %s".formatted(state.highest(), state.group().worldSize(), reason);
    fx.note(
        new Observation(
            "generation.formed",
            text,
            Map.of("generation", state.highest().number(), "members", state.memberNames())));
  }

  @Override
  public Optional<String> verdictOn(Node node) {
    return fitness.verdictOn(node);
  }

  @Override
  public void durable(Generation generation, Effects<JobEvent> fx) {
    if (state.phase() != Phase.ORDERED || !generation.equals(state.group().generation())) {
      return;
    }
    if (!nodesUsable()) {
      regather(fx);
    } else if (store.wanted()) {
      state.enter(Phase.JOINING);
      store.open(fx);
    } else {
      launch(store.ofRankZero(), fx);
    }
  }

  private boolean nodesUsable() {
    return state.group().nodes().stream().map(fleet::node).allMatch(n -> n.usable() && !n.leaves());
  }

  private void regather(Effects<JobEvent> fx) {
    state.enter(Phase.GATHERING);
    gather(fx);
  }

  @Override
  public void storeOpened(ToMaster.StoreOpened opened, Effects<JobEvent> fx) {
    gather(fx);
    if (!store.expected(opened, fx)) {
      return;
    }
    if (!opened.problem().isEmpty()) {
      storeFailed(opened.problem(), fx);
    } else {
      store.opened();
      launch(opened.endpoint(), fx);
    }
  }

  private void storeFailed(String problem, Effects<JobEvent> fx) {
    String text = store.failed(problem, fx.nowNs());
    fx.note("store.failed", text);
    var rankZero = state.group().members().getFirst().worker();
    var failure =
        new Failure(
            rankZero,
            0,
            state.group().generation(),
            -1,
            FailureKind.INFRASTRUCTURE,
            Exit.FENCED,
            "");
    if (ending.charge(failure, text, fx)) {
      store.close(fx);
      regather(fx);
    }
  }

  /**
   * Starts all ranks.
   *
   * @param endpoint the store's address; if it is empty or has port 0, rank 0 serves the store
   */
  private void launch(String endpoint, Effects<JobEvent> fx) {
    restarts++;
    steps.goOnFrom(0); // ranks that tell their steps begin again
    state.enter(Phase.TRAINING);
    status.says(Doing.TRAINING, "running" + fitness.remark(), fx);
    reach.runs();
    for (var member : state.group().members()) {
      var worker = fleet.add(member.worker(), fx.nowNs());
      fleet.ready(worker, true, worker.readyNs());
      orders.send(
          member.worker().node(),
          new ToAgent.Launch(member.worker(), place(member, endpoint), 0),
          fx);
    }
    checkpoints.launched(fx);
  }

  private ToAgent.Place place(Member member, String endpoint) {
    var node = member.worker().node();
    var local = state.group().on(node);
    return new ToAgent.Place(
        state.group().generation(),
        member.rank(),
        state.group().worldSize(),
        local.indexOf(member),
        local.size(),
        state.group().positionOf(node),
        state.group().nodes().size(),
        restarts,
        endpoint);
  }

  @Override
  public void exited(ToMaster.WorkerExited exited, Worker worker, Effects<JobEvent> fx) {
    var rank = state.group().rankOf(worker.id);
    String text =
        "rank %s (worker %s) ended with %s"
            .formatted(rank.map(String::valueOf).orElse("?"), worker.id, how(exited));
    boolean early = endsWithLeaver(exited);
    if (early || state.isNewest(halted) && rank.isPresent()) {
      boolean ordered = early || exited.exit().terminated() || exited.exit().success();
      var topic = ordered ? "worker.retired" : "worker.exited";
      fx.note(WorkerNote.of(topic, text, state.group(), worker, exited.appliedStep()));
      steps.reached(exited.appliedStep());
      if (early) {
        stopForDrain(fx);
      } else {
        considerGone(fx);
      }
      return;
    }
    fx.note(WorkerNote.of("worker.exited", text, state.group(), worker, exited.appliedStep()));
    if (state.phase() == Phase.TRAINING && rank.isPresent()) {
      steps.reached(exited.appliedStep());
    }
    var kind = FailureKind.classify(exited.exit(), exited.error(), worker.condemned());
    if (kind.isPresent() && state.phase() == Phase.TRAINING) {
      failed(failure(exited, worker, kind.get(), fx.nowNs()), text, fx);
    } else {
      if (bystander != null && !orderedEnd(exited.exit(), fx.nowNs())) {
        FailureKind.classify(exited.exit(), exited.error(), false)
            .ifPresent(own -> culprit(failure(exited, worker, own, fx.nowNs()), text, fx));
      }
      considerGone(fx);
    }
  }

  private static String how(ToMaster.WorkerExited exited) {
    String error = Failure.headline(exited.error());
    return exited.exit() + (error.isEmpty() ? "" : ": " + error) + exited.remark();
  }

  private Failure failure(
      ToMaster.WorkerExited exited, Worker worker, FailureKind kind, long nowNs) {
    var failure =
        new Failure(
            worker.id,
            state.group().rankOf(worker.id).orElse(-1),
            state.group().generation(),
            reachedStep(),
            kind,
            exited.exit(),
            exited.error());
    return Kill.of(exited, worker.launchedNs, true, nowNs).map(failure::by).orElse(failure);
  }

  /**
   * Returns the committed step; -1 if the ranks do not report steps, so that their progress is
   * unknown.
   */
  private long reachedStep() {
    tellsSteps |= state.committedStep() > 0;
    return tellsSteps ? state.committedStep() : -1;
  }

  /** What our own order to end looks like: SIGTERM, and after the grace SIGKILL. */
  private boolean orderedEnd(Exit exit, long nowNs) {
    boolean graceOver = nowNs - revokedNs >= graceNs();
    return exit.success() || exit.terminated() || graceOver && exit.signal() == SIGKILL;
  }

  /** Charges this failure instead of the bystander's, since this rank may be the peer it lost. */
  private void culprit(Failure failure, String text, Effects<JobEvent> fx) {
    if (PeerLoss.in(failure.error())) {
      return;
    }
    var later = "; rank %d, which ended before, only lost its peer".formatted(bystander.rank());
    bystander = null;
    charge(failure, text + later, fx);
  }

  @Override
  public void lost(Worker worker, String text, long detectNs, Effects<JobEvent> fx) {
    if (bystander != null) {
      culprit(lost(worker), text, fx);
    }
    if (worker.condemned() || state.phase() != Phase.TRAINING) {
      considerGone(fx);
      return;
    }
    failed(lost(worker), text, fx);
  }

  private Failure lost(Worker worker) {
    return new Failure(
        worker.id,
        state.group().rankOf(worker.id).orElse(-1),
        state.group().generation(),
        reachedStep(),
        FailureKind.INFRASTRUCTURE,
        Exit.signal(SIGKILL),
        "");
  }

  /**
   * Handles a failed rank. One that only lost a peer is charged once all ranks have ended and no
   * other was the cause.
   */
  private void failed(Failure failure, String text, Effects<JobEvent> fx) {
    fitness.lost(failure, fx.nowNs());
    if (PeerLoss.in(failure.error())) {
      bystander = failure;
      bystanderText = text;
    } else if (!charge(failure, text, fx)) {
      return;
    }
    revoke(text, "rank " + failure.rank() + " failed", graceNs(), fx);
  }

  /**
   * Returns false if the job ends. An error of reloaded code only makes it wait for better code.
   */
  private boolean charge(Failure failure, String text, Effects<JobEvent> fx) {
    return reloads.failsBy(failure, text, fx) || ending.charge(failure, text, fx);
  }

  /**
   * Ends all ranks, to start them anew.
   *
   * @param reason for the ranks
   */
  private void revoke(String text, String reason, long graceNs, Effects<JobEvent> fx) {
    state.enter(Phase.REVOKING);
    revokedNs = fx.nowNs();
    checkpoints.stop(fx);
    fx.note(
        "generation.revoked",
        "generation %s ends: %s; all its ranks are restarted"
            .formatted(state.group().generation(), text));
    for (var worker : fleet.workers(w -> !w.condemned())) {
      end(worker, reason, graceNs, fx);
    }
    considerGone(fx);
  }

  /**
   * Ranks that have lost a peer mostly hang in a collective, where Python runs no handler: nothing
   * is saved however long all wait. Who has set a grace means it.
   */
  private long graceNs() {
    long graceNs = state.spec().graceNs();
    long usualNs = ScriptStart.ignoresSigterm(state.spec().worker()) ? IGNORED_NS : LEFT_ALONE_NS;
    return graceNs == JobSpec.SCRIPT_GRACE_NS ? usualNs : graceNs;
  }

  private void end(Worker worker, String reason, long graceNs, Effects<JobEvent> fx) {
    fleet.condemn(worker);
    orders.send(worker.id.node(), new ToAgent.Kill(worker.id, graceNs, reason), fx);
  }

  private void considerGone(Effects<JobEvent> fx) {
    boolean none = fleet.isEmpty();
    if (none && bystander != null) {
      var failure = bystander;
      bystander = null;
      if (!charge(failure, bystanderText, fx)) {
        return;
      }
    }
    if (state.phase() == Phase.REVOKING && none) {
      store.close(fx);
      state.enter(Phase.GATHERING);
      state.gathersSince(fx.nowNs());
    }
    if (state.phase() == Phase.GATHERING) {
      gather(fx);
    } else if (state.phase() == Phase.TRAINING && fleet.count().members() == 0) {
      var done = "all %d ranks exited with 0".formatted(state.group().worldSize());
      if (reloads.failsByEarlyEnd(fx)) {
        revoke(done, done, 0, fx);
      } else if (checkpoints.problem().isEmpty()) {
        ending.completed(done, fx);
      } else {
        ending.unsaved(done, checkpoints.problem(), fx);
      }
    }
  }

  /** Ranks that run go on; of others the former master may have told some, and others not. */
  @Override
  public void masterReplaced(boolean groupStays, Effects<JobEvent> fx) {
    reach.masterReplaced(fx.nowNs());
    fitness.masterReplaced(fx.nowNs());
    boolean stays = groupStays && state.phase() == Phase.TRAINING;
    checkpoints.masterReplaced(stays, fx);
    if (stays) {
      fx.note(
          "master.resumed",
          "master resumed: generation %s continues unchanged, waiting for its nodes to report"
              .formatted(state.group().generation()));
    } else if (!state.group().isEmpty() && !state.ending()) {
      fx.note(
          "master.resumed",
          "master resumed: unmanaged commands have no state to take over; they are restarted");
      state.enter(Phase.REVOKING);
    }
  }

  /** What it still runs of a group that is over is ended. */
  @Override
  public void nodeBack(NodeId node, ToMaster.Register register, Effects<JobEvent> fx) {
    reach.nodeBack(node, fx.nowNs());
    fitness.nodeBack(node, register, fx.nowNs());
    checkpoints.nodeBack(node, fx);
    if (state.phase() == Phase.REVOKING && state.isNewest(halted) && state.group().spans(node)) {
      orders.send(node, new ToAgent.Halt(halted), fx); // the first order may have been lost
    }
    for (var worker : fleet.on(fleet.node(node))) {
      if (state.phase() != Phase.TRAINING || !state.group().contains(worker.id)) {
        end(worker, "its group is over", graceNs(), fx);
      }
    }
    considerGone(fx);
  }

  /** Plain commands report nothing but their exit. */
  @Override
  public void workerReady(WorkerId worker, Effects<JobEvent> fx) {}

  /** Handles a hang verdict, which only ranks that report their steps can get. */
  @Override
  public void hung(ToMaster.WorkerHung hung, Effects<JobEvent> fx) {
    var worker = fleet.worker(hung.worker()).filter(w -> !w.condemned());
    if (worker.isEmpty()
        || state.phase() != Phase.TRAINING
        || !hung.generation().equals(state.group().generation())) {
      return;
    }
    int rank = state.group().rankOf(hung.worker()).orElse(-1);
    String text =
        "rank %d (worker %s) hangs in step %d: no progress for %.1f s: %s; killed"
            .formatted(
                rank,
                hung.worker(),
                hung.appliedStep() + 1,
                hung.stalledNs() / 1e9,
                hung.evidence());
    fx.note(WorkerNote.of("worker.hung", text, state.group(), worker.get(), hung.appliedStep()));
    fleet.condemn(worker.get());
    orders.send(hung.worker().node(), new ToAgent.Kill(hung.worker(), 0, "hangs"), fx);
    failed(
        new Failure(
            hung.worker(),
            rank,
            hung.generation(),
            reachedStep(),
            FailureKind.HANG,
            Exit.signal(SIGKILL),
            ""),
        text,
        fx);
  }

  /** A node lists its snapshots after its last rank has ended, so the next ones may run by now. */
  @Override
  public void revoked(ToMaster.Revoked revoked, Effects<JobEvent> fx) {
    checkpoints.offerCopies(fx);
  }

  @Override
  public void reached(ToMaster.Reached reached, Effects<JobEvent> fx) {
    // One node is enough, since the ranks make a step only together.
    if (state.phase() == Phase.TRAINING && state.isNewest(reached.generation())) {
      reloads.trains(fx);
    }
  }

  /** The node may be gone, or the order or its answer was lost with a link. */
  @Override
  public void overdue(Generation generation, JobEvent.Wait awaited, Effects<JobEvent> fx) {
    gather(fx);
    if (awaited == JobEvent.Wait.STORE && store.opening(generation)) {
      storeFailed("no answer in " + CommandStore.OPEN_NS / 1_000_000_000L + " s", fx);
    }
  }

  @Override
  public void peersTried(ToMaster.PeersTried told, Effects<JobEvent> fx) {
    reach.told(told);
    gather(fx);
  }

  @Override
  public void nodeTried(ToMaster.NodeTried told, Effects<JobEvent> fx) {
    fitness.told(told, fx.nowNs());
    gather(fx);
  }

  @Override
  public void ranksMissing(ToMaster.RanksMissing told, Effects<JobEvent> fx) {
    store.missing(told, fx);
  }
}
