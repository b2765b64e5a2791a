package dev.muster.master.job.state;

import dev.muster.master.health.NodeHealth;
import dev.muster.master.job.fleet.Staffing;
import dev.muster.protocol.RunId;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.LossRule;
import dev.muster.protocol.job.MasterSettings;
import dev.muster.protocol.job.Settings;
import dev.muster.protocol.topology.GroupSizes;

/**
 * What a {@code Job} runs with.
 *
 * @param agents how many agents are expected at first; 0 when unknown. Workers are spread over this
 *     many before the first group
 * @param leaseNs an agent without a renewed lease stops its ranks; too short: a busy machine stops
 *     itself, too long: a cut-off side lives on
 * @param beatNs between two beats of an agent
 * @param nodeTimeoutNs silence after which a linked node is given up; too short: false verdicts,
 *     too long: late ones
 * @param reconnectNs how long a node whose link ended may take to come back
 * @param driftNs allowance for clocks that run at different speeds, added to the lease
 * @param ranksPerAgent most that one agent may have; 0: any number
 * @param lossRule what becomes of the job when its loss is no number
 * @param triesNodes whether nodes of several machines are tried before they train
 * @param trainsMeanwhile whether a group may train with fewer workers until others have taken the
 *     place of those that were lost
 * @param maxKillsWithoutProgress in a row, that end the job; 0: no limit and no back-off
 */
public record JobConfig(
    RunId run,
    JobSpec job,
    int agents,
    long leaseNs,
    long beatNs,
    long nodeTimeoutNs,
    long reconnectNs,
    long driftNs,
    int ranksPerAgent,
    LossRule lossRule,
    boolean triesNodes,
    boolean trainsMeanwhile,
    int maxKillsWithoutProgress) {

  /** As the configuration of a run says. */
  public static JobConfig of(RunId run, Settings settings) {
    var terms = settings.master();
    return of(run, settings.job(), settings.agents(), terms.leaseNs(), terms.beatNs())
        .withRanksPerAgent(settings.ranksPerAgent())
        .with(terms.lossRule())
        .tryingNodes(terms.triesNodes())
        .trainingMeanwhile(terms.trainsMeanwhile())
        .withMaxKillsWithoutProgress(terms.maxKillsWithoutProgress());
  }

  /** Returns the configuration of a job whose nodes are given up after a third of their lease. */
  public static JobConfig of(RunId run, JobSpec job, int agents, long leaseNs, long beatNs) {
    long nodeTimeoutNs = Math.min(Math.max(leaseNs / 3, 4 * beatNs), leaseNs);
    return new JobConfig(
        run,
        job,
        agents,
        leaseNs,
        beatNs,
        nodeTimeoutNs,
        1_000_000_000L,
        leaseNs / 20,
        0,
        LossRule.GO_ON,
        true,
        false,
        MasterSettings.MAX_KILLS_WITHOUT_PROGRESS);
  }

  /** With another rule. */
  public JobConfig with(LossRule other) {
    return new JobConfig(
        run,
        job,
        agents,
        leaseNs,
        beatNs,
        nodeTimeoutNs,
        reconnectNs,
        driftNs,
        ranksPerAgent,
        other,
        triesNodes,
        trainsMeanwhile,
        maxKillsWithoutProgress);
  }

  /** With another size. */
  public JobConfig with(JobEvent.Resized size) {
    return new JobConfig(
        run,
        job.resized(size.workers(), size.minWorkers(), size.spares()),
        size.agents(),
        leaseNs,
        beatNs,
        nodeTimeoutNs,
        reconnectNs,
        driftNs,
        ranksPerAgent,
        lossRule,
        triesNodes,
        trainsMeanwhile,
        maxKillsWithoutProgress);
  }

  /** Returns this configuration with node health checks on or off. */
  public JobConfig tryingNodes(boolean tries) {
    return new JobConfig(
        run,
        job,
        agents,
        leaseNs,
        beatNs,
        nodeTimeoutNs,
        reconnectNs,
        driftNs,
        ranksPerAgent,
        lossRule,
        tries,
        trainsMeanwhile,
        maxKillsWithoutProgress);
  }

  /** Returns this configuration with training on or off while workers are missing. */
  public JobConfig trainingMeanwhile(boolean trains) {
    return new JobConfig(
        run,
        job,
        agents,
        leaseNs,
        beatNs,
        nodeTimeoutNs,
        reconnectNs,
        driftNs,
        ranksPerAgent,
        lossRule,
        triesNodes,
        trains,
        maxKillsWithoutProgress);
  }

  /** Returns a copy in which one agent may have at most this many ranks; 0: any number. */
  public JobConfig withRanksPerAgent(int most) {
    return new JobConfig(
        run,
        job,
        agents,
        leaseNs,
        beatNs,
        nodeTimeoutNs,
        reconnectNs,
        driftNs,
        most,
        lossRule,
        triesNodes,
        trainsMeanwhile,
        maxKillsWithoutProgress);
  }

  /** With another limit. */
  public JobConfig withMaxKillsWithoutProgress(int most) {
    return new JobConfig(
        run,
        job,
        agents,
        leaseNs,
        beatNs,
        nodeTimeoutNs,
        reconnectNs,
        driftNs,
        ranksPerAgent,
        lossRule,
        triesNodes,
        trainsMeanwhile,
        most);
  }

  /** How many workers it has, and where. */
  public JobEvent.Resized size() {
    return new JobEvent.Resized(job.workers(), job.minWorkers(), job.spares(), agents);
  }

  /** When a node counts as silent, fenced, forgotten. */
  public NodeHealth.Policy health() {
    return new NodeHealth.Policy(nodeTimeoutNs, reconnectNs, leaseNs, driftNs);
  }

  /** When the next group forms. */
  public Regroup.Policy regroup() {
    var sizes = sizes();
    return new Regroup.Policy(
        job.workers(),
        sizes.atLeast(job.minWorkers()),
        sizes,
        job.replace(),
        job.lastCallNs(),
        job.waitForWorkersNs());
  }

  /** That a group may have. */
  public GroupSizes sizes() {
    return GroupSizes.of(job.worker().settings());
  }

  /** How many processes are started. */
  public Staffing.Policy staffing() {
    return new Staffing.Policy(job.workers(), job.spares(), job.replace());
  }
}
