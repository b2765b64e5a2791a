package dev.muster.master.job.state;

import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.MemberNames;
import dev.muster.protocol.Generation;
import dev.muster.protocol.Group;
import dev.muster.protocol.Member;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.job.Revision;
import dev.muster.protocol.message.ToMaster;
import java.util.List;

/**
 * The phase of a job and its group, for the parts that form groups and end them. It is accessed
 * only while an event is handled.
 */
public final class JobState implements JobSize, JobHistory {
  private final Fleet fleet;
  private final StepProgress steps;
  private JobConfig config;
  private JobEvent.Resized sizeOfNodes; // null unless the nodes differ in size
  private long incarnation;
  private boolean firstMaster;
  private Phase phase = Phase.GATHERING;
  private long gatheringSinceNs;
  private boolean nodesReturn;
  private Group group = Group.NONE;
  private MemberNames memberNames = new MemberNames(group);
  private Generation highest = Generation.NONE;
  private Generation used = Generation.NONE; // by earlier starts of the run
  private Generation awaited; // see awaitDurable; null: none
  private boolean sharded;
  private FileSnapshots files = FileSnapshots.NONE;
  private boolean paused;
  private boolean stateManaged;
  private Revision revision = Revision.NONE;
  private boolean launchesWithheld;
  private boolean continuesAfterSave;

  /**
   * The members whose shards make up the whole state when all are of one step. A group counts only
   * once all its members have restored; until then some may hold the shard of a former rank.
   */
  private List<Member> whole = List.of();

  /**
   * Creates the state of a job that begins to gather workers.
   *
   * @param fleet knows which workers are in the group
   */
  public JobState(JobConfig config, Fleet fleet, StepProgress steps) {
    this.config = config;
    this.fleet = fleet;
    this.steps = steps;
    steps.asWhole(hasStandIns());
  }

  @Override
  public JobConfig config() {
    return sizeOfNodes == null ? config : config.with(sizeOfNodes);
  }

  @Override
  public JobConfig asked() {
    return config;
  }

  @Override
  public void sizeOfNodes(JobEvent.Resized size) {
    sizeOfNodes = size;
  }

  /** The job continues with another number of workers. */
  public void resize(JobEvent.Resized size, Effects<JobEvent> fx) {
    fx.note(
        "job.resized",
        "the job continues with %d workers instead of %d: minWorkers=%d spares=%d agents=%d"
            .formatted(
                size.workers(),
                config.job().workers(),
                size.minWorkers(),
                size.spares(),
                size.agents()));
    resized(size);
  }

  /** Applies a new size without announcing it to users. */
  public void resized(JobEvent.Resized size) {
    config = config.with(size);
    sizeOfNodes = null;
    files = files.fits(spec()) ? files : files.unrestricted(); // the next ranks may convert files
  }

  @Override
  public long incarnation() {
    return incarnation;
  }

  @Override
  public boolean firstMaster() {
    return firstMaster;
  }

  /** Another master decides from now on; the wait for workers restarts. */
  public void masterStarted(long started, long nowNs) {
    firstMaster = incarnation == 0;
    incarnation = started;
    gathersSince(nowNs);
  }

  @Override
  public Phase phase() {
    return phase;
  }

  /**
   * Changes the phase. A transition that the table in {@code Job} lacks is a defect, which fails
   * where assertions are on, as in tests; a user's job continues.
   */
  public void enter(Phase next) {
    assert phase.leadsTo(next)
        : "%s does not follow %s: generation=%s".formatted(next, phase, highest);
    phase = next;
    continuesAfterSave = false;
  }

  /** Marks the save that has just begun as one for a drain, which does not end the job. */
  public void continueAfterSave() {
    continuesAfterSave = true;
  }

  /** The job ends after that save all the same. */
  public void endAfterSave() {
    continuesAfterSave = false;
  }

  @Override
  public boolean continuesAfterSave() {
    return continuesAfterSave;
  }

  @Override
  public boolean paused() {
    return paused;
  }

  /** Pauses the job, so that no group trains, or ends the pause. */
  public void pause(boolean on) {
    paused = on;
  }

  /** Restarts the clock of the wait for workers. */
  public void gathersSince(long nowNs) {
    gatheringSinceNs = nowNs;
  }

  @Override
  public long gatheringSinceNs() {
    return gatheringSinceNs;
  }

  /** Another master took over: nodes come back one after the other, as they first came. */
  public void masterReplaced() {
    nodesReturn = true;
  }

  @Override
  public boolean nodesReturn() {
    return nodesReturn;
  }

  @Override
  public Group group() {
    return group;
  }

  /** Sets the next group, whether or not it comes to train. */
  public void regroup(Group next) {
    highest = next.generation();
    group = next;
    memberNames = memberNames.followedBy(next);
    whole = holdsWhole() ? whole : List.of();
    nodesReturn = false;
    fleet.regroup(next);
  }

  /**
   * Returns the group's workers in rank order. The event that announces the group lists them, so
   * its readers can tell later which rank a worker had.
   */
  public List<String> memberNames() {
    return memberNames;
  }

  @Override
  public Generation highest() {
    return highest;
  }

  @Override
  public void seen(Generation generation) {
    highest = highest.isBefore(generation) ? generation : highest;
  }

  /** Notes the highest generation in the run's record, of which the journal may know nothing. */
  public void used(Generation generation) {
    used = generation;
  }

  /** Called only just before a group is formed, since until then that group counts as the first. */
  public void skipUsedGenerations() {
    seen(used);
  }

  /** Returns whether this start of the run has formed at most one group. */
  public boolean isFirstAttempt() {
    return !used.next().isBefore(highest);
  }

  /**
   * Holds the job's decisions back until the journal has recorded that this generation is formed.
   */
  public void awaitDurable(Generation generation) {
    awaited = generation;
  }

  /** Returns, once, the generation that the journal must record first; null if there is none. */
  public Generation takeAwaitedGeneration() {
    var taken = awaited;
    awaited = null;
    return taken;
  }

  @Override
  public long startStep() {
    return steps.start();
  }

  @Override
  public long committedStep() {
    return steps.committed();
  }

  @Override
  public boolean restartsAsWhole() {
    return steps.asWhole() || files.used();
  }

  @Override
  public FileSnapshots files() {
    return files;
  }

  /** The ranks keep their framework's files in snapshots. */
  public void savesFiles(ToMaster.SavesFiles report) {
    files = files.after(report);
  }

  /**
   * The ranks recover in place, like the ranks of a script that was changed before it had saved.
   */
  public void savesNoFiles() {
    files = files.used() ? FileSnapshots.NONE : files;
  }

  /**
   * Later groups have this size, at which alone the position in the data can be continued.
   *
   * @param reason follows "because"
   */
  public void keepsWorldSize(int size, String reason) {
    files = new FileSnapshots(files.used(), files.durable(), List.of(size), reason);
  }

  @Override
  public boolean sharded() {
    return sharded || files.used();
  }

  /** Records whether the state is sharded, which all workers of a job report alike. */
  public void sharded(boolean parts) {
    sharded = parts;
    stateManaged = true;
  }

  /**
   * Returns whether a worker has reported what kind of state it has, which only Muster's loops do.
   */
  public boolean stateManaged() {
    return stateManaged && !files.used();
  }

  /** Returns whether the ranks take a snapshot and exit when they are told to halt. */
  public boolean haltsAtSnapshot() {
    return files.durable();
  }

  /** Returns the revision with which workers are started. */
  public Revision revision() {
    return revision;
  }

  /** Sets the revision with which workers are started. */
  public void revise(Revision next) {
    revision = next;
  }

  /** Returns whether a reload wants no worker to be started. */
  public boolean launchesWithheld() {
    return launchesWithheld;
  }

  /** Stops or allows the start of workers. */
  public void withholdLaunches(boolean on) {
    launchesWithheld = on;
  }

  /** All members hold the group's state. */
  public void restored() {
    whole = group.members();
  }

  @Override
  public boolean holdsWhole() {
    return sharded && !files.used() && whole.equals(group.members());
  }
}
