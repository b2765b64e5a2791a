package dev.muster.master.job;

import dev.muster.master.health.LastHeard;
import dev.muster.master.job.end.JobEndDecision;
import dev.muster.master.job.group.TrainingGroup;
import dev.muster.master.job.journal.Entries;
import dev.muster.master.job.journal.JournalEntry;
import dev.muster.master.job.journal.RecordedDecisions;
import dev.muster.master.job.journal.Replay;
import dev.muster.master.job.journal.ReplayedEntry;
import dev.muster.master.job.state.JobConfig;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobEvent.Durable;
import dev.muster.protocol.core.Buggified;
import dev.muster.protocol.core.Buggify;
import dev.muster.protocol.core.Core;
import dev.muster.protocol.core.Effects;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * Decides everything about one job: who is in its group, when a group ends and the next begins,
 * when the job is over.
 *
 * <pre>
 *   state      event                                   next
 *   GATHERING  enough workers ready                    ORDERED     generation + 1 goes to the journal
 *   ORDERED    it is durable                           JOINING     every node is told to form it
 *   JOINING    first step committed on every node      TRAINING
 *   any of the four above: a member is lost, or a new  REVOKING    its group must not commit any further
 *              master finds one that nobody was told of
 *   REVOKING   the nodes acknowledged, or are fenced   GATHERING
 *   any        budget spent, stop                      SAVING      the newest step in memory goes to storage
 *   GATHERING  nodes leave, and no group can form      SAVING      then GATHERING again
 *   any        last step; it is saved, or too late     ENDING      agents end their workers
 *   ENDING     no worker is left                       OVER
 *   the last three: an operator wants to go on         GATHERING   unless it has its last step
 * </pre>
 *
 * A group of stand-ins stays ORDERED until the store is open at which their processes meet. It
 * trains once these have been started, and is revoked once they have all ended. {@code
 * JobState.enter} asserts that there is no other way.
 *
 * <p>This class keeps the journal and replays it. {@link JobEventRouter} takes each event to the
 * part of the job that it concerns: {@link NodeLiveness} and {@link WorkerLifecycle}, {@link
 * TrainingGroup} for the group, {@link JobEndDecision} for the end.
 */
public final class Job implements Core<JobEvent> {
  private static final long LATE_NS = 100_000_000L;

  private final JobEventRouter parts;
  private final Entries entries;

  public Job(JobConfig config) {
    this(config, LastHeard.RECORDED);
  }

  /**
   * @param lastHeard recorded in production; a world that leaves out regular beats computes it
   */
  public Job(JobConfig config, LastHeard lastHeard) {
    parts = new JobEventRouter(config, lastHeard);
    entries = new Entries(parts.state()::takeAwaitedGeneration, parts.heartbeats());
  }

  @Override
  public void on(JobEvent event, Effects<JobEvent> fx) {
    if (event instanceof Durable(var generation)
        && fx.buggified(Buggify.DURABLE_LATE, generation.number())) {
      fx.timer("durable", LATE_NS, event); // not journaled before it is handled
      return;
    }
    long atNs = fx.nowNs();
    long committedStep = parts.state().committedStep();
    var recorded = new RecordedDecisions(fx, atNs);
    parts.handle(event, recorded);
    parts.recoveries().eventTook(fx.nowNs() - atNs);
    if (JournaledEvents.includes(event)) {
      entries.add(event, atNs, committedStep, recorded, fx);
    }
    parts.care().after(event, fx);
  }

  /**
   * Whether it has ended without its last step; the last entries of its end may be missing from a
   * journal. {@link JobEvent.Reopened} as the first event goes on with it all the same.
   */
  public boolean reopenable() {
    return parts.ending().reopenable();
  }

  /**
   * Brings the journal up to date and says in short what it has come to: whoever keeps this core
   * beside it needs no earlier entries. Empty while the job ends, which is soon over.
   */
  public Optional<JournalEntry> carryForward(Effects<JobEvent> fx) {
    if (parts.state().ending()) {
      return Optional.empty();
    }
    entries.settle(parts.state().committedStep(), fx);
    return Optional.of(new JournalEntry(fx.nowNs(), parts.carried(), List.of()));
  }

  /** What has to happen before anything else so that the job has the size of {@code wanted}. */
  public Optional<JobEvent> resize(JobConfig wanted) {
    return Optional.of(wanted.size())
        .filter(size -> !size.equals(parts.state().asked().size()))
        .map(JobEvent.class::cast);
  }

  /**
   * Brings a fresh core to where the journal ends.
   *
   * @return entries whose decisions came out differently, in order; empty unless the code has
   *     changed since
   */
  public List<JournalEntry> replay(List<JournalEntry> journal) {
    return replay(journal, Buggified.NEVER);
  }

  /** As {@link #replay(List)}, of a simulated core that went rare ways. */
  public List<JournalEntry> replay(List<JournalEntry> journal, Buggified buggified) {
    var different = new ArrayList<JournalEntry>();
    for (var entry : journal) {
      if (!replay(entry, buggified).same()) {
        different.add(entry);
      }
    }
    return different;
  }

  /** Handles one entry again, after all before it: state changes, nothing goes out. */
  public ReplayedEntry replay(JournalEntry entry) {
    return replay(entry, Buggified.NEVER);
  }

  private ReplayedEntry replay(JournalEntry entry, Buggified buggified) {
    var replay = new Replay(entry.atNs(), buggified);
    parts.heartbeats().replaying(true);
    parts.handle(entry.event(), replay);
    parts.heartbeats().replaying(false);
    parts.state().takeAwaitedGeneration();
    return new ReplayedEntry(entry, replay.decisions(), parts.state().highest());
  }
}
