package dev.muster.simulator.mutation;

import java.util.List;

/** Bugs to plant. */
final class Mutations {
  private static final String JOB = "master/src/main/java/dev/muster/master/job/";
  private static final String RESUME = JOB + "resume/";
  private static final String HEALTH = "master/src/main/java/dev/muster/master/health/";
  private static final String AGENT = "agent/src/main/java/dev/muster/worker/agent/";

  private static final String MEMORY = "master/src/main/java/dev/muster/master/checkpoint/";

  private Mutations() {}

  /** Ways in which trained work has been lost. Drills of scripts have to find each of them. */
  static final List<Mutation> LOSSES =
      List.of(
          new Mutation(
              "one error in a load gives the state up",
              RESUME + "ResumeRule.java",
              "static final int LOADS = 2;",
              "static final int LOADS = 1;"),
          new Mutation(
              "a snapshot without room voids the saved states",
              JOB + "saving/CheckpointCommit.java",
              "&& !message.passed()) {",
              "&& !message.passed()) {\nledger.newest(_ -> true).ifPresent(ledger::unreadable);"),
          new Mutation(
              "a training that has ended loses its state",
              RESUME + "Kinship.java",
              "|| hasEnded && isNext",
              "|| hasEnded"),
          new Mutation(
              "a storage that is away is taken for an empty one",
              RESUME + "StateSearch.java",
              "if (storageProblem.isEmpty() && !listed.isEmpty()) {",
              "storageProblem = \"\";\n{"),
          new Mutation(
              "a state that does not fit the edited script is dropped",
              RESUME + "ResumeRule.java",
              "break; // an older state would not fit either",
              "return new Decision.FromStepZero();"),
          new Mutation(
              "an older state overrides the script's newer checkpoint",
              RESUME + "ResumeRule.java",
              "if (own.step() > state.step()) {",
              "if (own.step() < 0) {"),
          new Mutation(
              "the checkpoint with which the run began replaces a later state",
              RESUME + "ResumeRule.java",
              "(step != firstStep || step > stateStep)",
              "true"),
          new Mutation(
              "a lost checkpoint of the script is taken for the user's choice",
              RESUME + "ScriptResumes.java",
              "signs.contains(Sign.HAS_TRAINED) || signs",
              "signs"),
          new Mutation(
              "the script's checkpoints are set back unnoticed",
              RESUME + "ResumeRule.java",
              "savedSteps.stream().reduce(step, Math::max)",
              "step"),
          new Mutation(
              "the next training in place gets the state of the first",
              RESUME + "Kinship.java",
              "hasSeveral || mayBeNext ? ANOTHER",
              "hasSeveral ? ANOTHER"),
          new Mutation(
              "a plain loop starts over beside an unfinished training",
              RESUME + "ScriptResumes.java",
              " && signs.contains(Sign.HAS_ENDED)",
              ""),
          new Mutation(
              "retention keeps one checkpoint too few",
              "state/src/main/java/dev/muster/state/storage/Retention.java",
              "left-- <= keepLast",
              "left-- < keepLast"));

  /** Random drills with several masters have to find each of them. */
  static final List<Mutation> FOUND_WITH_SEVERAL_MASTERS =
      List.of(
          new Mutation(
              "a master that was cut off goes on sending orders",
              "raft/src/main/java/dev/muster/raft/Leadership.java",
              "return (sole ? !over : host.nowNs() - aloneUntilNs < 0)\n        &&",
              "return"),
          new Mutation(
              "decisions count before most masters have them",
              "master/src/main/java/dev/muster/master/wiring/TermJournal.java",
              "JobCodec.isBalance(bytes), durable);",
              "JobCodec.isBalance(bytes), () -> {});\n    durable.run();"),
          new Mutation(
              "what is appended is not on the disk",
              "raft/src/main/java/dev/muster/raft/LogStore.java",
              "  public void flush() throws IOException {\n    records.flush();",
              "  public void flush() throws IOException {"));

  /** Random drills have to find each of them. */
  static final List<Mutation> FOUND =
      List.of(
          new Mutation(
              "a group ends with its first acknowledgement",
              JOB + "group/GroupRevocation.java",
              "return revocation.answered()\n        && (",
              "return ("),
          new Mutation(
              "a member that ends is not missed while its group forms",
              JOB + "group/MemberExits.java",
              "boolean lives = job.grouped() || job.phase() == Phase.ORDERED;",
              "boolean lives = job.phase() == Phase.TRAINING;"),
          new Mutation(
              "whoever comes first gives the state",
              JOB + "group/StartChoice.java",
              "      if (step > best) {",
              "      if (step > best && best == 0) {"),
          new Mutation(
              "nobody needs the state",
              JOB + "group/StartChoice.java",
              "best == 0 ? List.of() : List.copyOf(need)",
              "List.of()"),
          new Mutation(
              "a lost node that holds the newest step is not waited for",
              JOB + "group/AbsentStateHolders.java",
              "node -> heartbeats.leaseLeftNs(node, nowNs) > 0;",
              "node -> false;"),
          new Mutation(
              "the wait for a lost node ignores how long its steps take",
              JOB + "group/QuorumWait.java",
              "if (redoLeftNs <= 0) {",
              "if (true) {"),
          new Mutation(
              "generations do not grow",
              JOB + "group/GroupFormation.java",
              "former.followedBy(state.highest().next(), members)",
              "former.followedBy(state.highest(), members)"),
          new Mutation(
              "committed steps of survivors are forgotten",
              JOB + "group/GroupRevocation.java",
              "fleet.holds(survivor.worker(), survivor.appliedStep());",
              "fleet.holds(survivor.worker(), 0);"),
          new Mutation(
              "condemned workers are taken into groups",
              JOB + "fleet/Worker.java",
              "return !condemned() && !finished && node.takesPart();",
              "return !finished && node.takesPart();"),
          new Mutation(
              "a group may be smaller than the minimum",
              JOB + "state/Regroup.java",
              "return new Rendezvous.Policy(minWorkers, workers, lastCallNs, waitForWorkersNs);",
              "return new Rendezvous.Policy(1, workers, lastCallNs, waitForWorkersNs);"),
          new Mutation(
              "lost workers are not replaced",
              JOB + "fleet/Staffing.java",
              "return Math.max(0, wanted - view.alive());",
              "return view.first() ? Math.max(0, wanted - view.alive()) : 0;"),
          new Mutation(
              "workers that an agent no longer has are kept",
              JOB + "WorkerReconciler.java",
              "if (!has(register, worker.id)) {",
              "if (false) {"),
          new Mutation(
              "a worker that never gets ready is waited for without end",
              JOB + "WorkerLifecycle.java",
              "var late = fleet.worker(id).filter(w -> !w.ready())",
              "var late = fleet.worker(id).filter(w -> false)"),
          new Mutation(
              "deadlines are not in the journal",
              JOB + "Job.java",
              "if (JournaledEvents.includes(event)) {",
              "if (JournaledEvents.includes(event) && !(event instanceof JobEvent.Overdue)) {"),
          new Mutation(
              "what beats changed is not in the journal",
              JOB + "journal/Entries.java",
              ".takeUnwritten(committedStep)",
              ".takeUnwritten(committedStep).filter(b -> false)"),
          new Mutation(
              "a silent node stays up",
              HEALTH + "NodeHealth.java",
              "return linked ? beatTimeoutNs :",
              "return linked ? 100 * beatTimeoutNs :"),
          new Mutation(
              "a lease is taken for over when half of it is",
              HEALTH + "NodeHealth.java",
              ": OptionalLong.of(leasedNs(entry) + policy.leaseNs() + policy.driftNs());",
              ": OptionalLong.of(leasedNs(entry) + policy.leaseNs() / 2);"),
          new Mutation(
              "a lease counts from its acknowledgement",
              AGENT + "MasterLink.java",
              "      lease = lease.sent(digest.sequence(), fx.nowNs());",
              "      lease = lease.sent(digest.sequence(), fx.nowNs() + welcome.leaseNs());"),
          new Mutation(
              "a revoke is acknowledged and not obeyed",
              AGENT + "RevokeDuty.java",
              "    end(order.reason(), fx);\n    answerIfKnown(fx);",
              "    answerDue = true;\n    answerIfKnown(fx);"),
          new Mutation(
              "hangs are not looked for",
              AGENT + "HangWatch.java",
              "    if (active) {",
              "    if (false) {"),
          new Mutation(
              "only the first node hears of a group",
              JOB + "group/GroupStartup.java",
              "    for (var node : state.group().nodes()) {\n      tell(node, fx);\n    }",
              "    tell(state.group().nodes().getFirst(), fx);"),
          new Mutation(
              "a node that comes back is not told that its group has ended",
              JOB + "group/TrainingGroup.java",
              "      revoking.repeat(node, fx);",
              ""),
          new Mutation(
              "what a lost node holds is forgotten",
              JOB + "NodeLiveness.java",
              ".forEach(w -> steps.lost(w, job.phase()))",
              ".forEach(w -> {})"),
          new Mutation(
              "a newcomer cut short claims the state",
              AGENT + "LocalGroup.java",
              "    return committed > start.step()\n",
              "    return true || committed > start.step()\n"),
          new Mutation(
              "a survivor forgets what it holds",
              AGENT + "RevokeDuty.java",
              "w.holding(holds ? committedStep : -1)",
              "w.holding(-1)"),
          new Mutation(
              "an agent registers once in its life",
              AGENT + "MasterLink.java",
              "    up = true;\n    registered = false;",
              "    up = true;"),
          new Mutation(
              "a revoke is never acknowledged",
              AGENT + "RevokeDuty.java",
              "    if (!orderedUpTo.equals(Generation.NONE)) {",
              "    if (false) {"),
          new Mutation(
              "starting workers are not counted",
              JOB + "fleet/Staffing.java",
              "return members + ready + starting;",
              "return members + ready;"),
          new Mutation(
              "a hang verdict kills nobody",
              JOB + "group/WorkerFailures.java",
              "orders.send(told.worker().node(), new ToAgent.Kill(told.worker(), 0, \"hangs\"),"
                  + " fx);",
              ""),
          new Mutation(
              "the end of a worker is lost with the link",
              AGENT + "MasterLink.java",
              "        || message instanceof ToMaster.WorkerExited\n",
              ""),
          new Mutation(
              "what could not be read is offered again",
              MEMORY + "CheckpointLedger.java",
              "    choice.nodes().forEach(n -> unreadable.add(key(Medium.MEMORY, choice.point(),"
                  + " n.name())));\n",
              ""),
          new Mutation(
              "a state of a history that was given up is offered",
              MEMORY + "CheckpointLedger.java",
              "return next == null || point.step() <= next.getValue();",
              "return true;"));

  /**
   * Random drills do not find these, in 200 seeds: something else makes up for them, what they need
   * is rarer than that, or no check looks there yet.
   */
  static final List<Mutation> UNNOTICED =
      List.of(
          new Mutation(
              "a member votes though it has just followed a leader",
              "raft/src/main/java/dev/muster/raft/RaftLog.java",
              "    return promisedNs() > 0;",
              "    return false;"),
          new Mutation(
              "silent nodes are left out though nobody acknowledged",
              JOB + "group/GroupRevocation.java",
              "if (fenced || revocation.holds(steps.committed())) {",
              "if (true) {"),
          new Mutation(
              "the end of a lease is not waited for",
              JOB + "group/GroupRevocation.java",
              ".mapToLong(node -> heartbeats.leaseLeftNs(node, nowNs))",
              ".mapToLong(node -> 0L)"),
          new Mutation(
              "an agent registers twice on one link",
              AGENT + "MasterLink.java",
              "if (up && !registered) {",
              "if (up) {"),
          new Mutation(
              "clocks are taken for equally fast",
              HEALTH + "NodeHealth.java",
              ": OptionalLong.of(leasedNs(entry) + policy.leaseNs() + policy.driftNs());",
              ": OptionalLong.of(leasedNs(entry) + policy.leaseNs());"),
          new Mutation(
              "an agent obeys orders of older generations",
              AGENT + "MasterLink.java",
              "if (generation.isBefore(seen)) {",
              "if (false) {"),
          new Mutation(
              "an agent obeys after its lease",
              AGENT + "Agent.java",
              "} else if (begins(order) && link.leaseExpired(fx)) {",
              "} else if (false) {"),
          new Mutation(
              "an agent does not tell what the former master may have missed",
              AGENT + "Agent.java",
              "      joining.repeatMilestones(fx);\n      revoking.resynchronise(fx);",
              "      revoking.resynchronise(fx);"),
          new Mutation(
              "a group begins though a member is gone",
              AGENT + "JoinDuty.java",
              "    faults.arm(next, fx);\n    revokeIfMemberMissing(fx);",
              "    faults.arm(next, fx);"),
          new Mutation(
              "a node that comes back is not told of the group",
              JOB + "group/TrainingGroup.java",
              "&& (register.seen().isBefore(state.group().generation())",
              "&& (false"),
          new Mutation(
              "what a lost node holds is forgotten when the next group begins",
              JOB + "state/StepProgress.java",
              "    lastTold = false;\n    someRestored = false;",
              "    lastTold = false;\n"
                  + "    lostHolders.forget(node -> true);\n"
                  + "    someRestored = false;"),
          new Mutation(
              "a spare that alone holds steps is overlooked",
              JOB + "group/MemberSelection.java",
              "if (newest > 0 && chosen",
              "if (false && chosen"),
          new Mutation(
              "an agent forgets which generation it has seen",
              AGENT + "MasterLink.java",
              "    seen = generation;\n    return true;",
              "    return true;"));
}
