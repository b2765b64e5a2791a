package dev.muster.master.wiring;

import dev.muster.master.job.Job;
import dev.muster.master.job.PacedRegistrations;
import dev.muster.master.job.PausedTimers;
import dev.muster.master.job.state.JobAction;
import dev.muster.master.job.state.JobConfig;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.report.RunReport;
import dev.muster.master.scheduler.SchedulerDesk;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Core;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.job.Revision;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.worker.actor.Clock;
import dev.muster.worker.actor.CoreShell;
import dev.muster.worker.actor.Journal;
import dev.muster.worker.actor.Ports;
import dev.muster.worker.actor.Transport;
import dev.muster.worker.link.LinkHandler;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.Behavior;

/**
 * The job core's place in a master: its ports, its actions, and what its links hand in. Knows
 * neither Cluster nor sockets: the same in a process of its own and inside the user's JVM.
 *
 * @param config as the run was started
 * @param wanted the same, but maybe of another size now
 * @param incarnation of this master, larger than any former one's of the run
 * @param lastStep newest commit known from the run folder
 * @param reopen go on with a job that has ended without its last step, or was about to when its
 *     master went: who starts another one wants that
 * @param disconnect closes the link of a node
 * @param answers to operators
 * @param revision the newest that is recorded outside the journal
 * @param keep records a revision there
 * @param changes adds to the run's history
 * @param scheduler asks for nodes
 * @param fatal told when the core broke an invariant
 */
record JobHost(
    JobConfig config,
    JobConfig wanted,
    long incarnation,
    long lastStep,
    boolean reopen,
    RunReport report,
    Transport transport,
    Consumer<NodeId> disconnect,
    Consumer<JobAction.Answer> answers,
    Revision revision,
    Consumer<Revision> keep,
    Consumer<JobAction.KeepChange> changes,
    SchedulerDesk scheduler,
    Consumer<Throwable> fatal) {
  /**
   * After all entries of the run's journal have been read.
   *
   * @param count told how many entries it has
   * @param ifLost what precedes the start if the journal is empty; none in a new run
   */
  Hosted<JobEvent> resume(
      JobJournalReplay read, Journal journal, JournalCount count, List<JobEvent> ifLost) {
    var hosted = start(read.clock(), count.of(journal, read.entries()), read.job(), read.entries());
    boolean lost = read.entries() == 0 && !ifLost.isEmpty();
    var first = new ArrayList<>(lost ? withoutJournal(ifLost) : hosted.first());
    if (revision.number() > 0) {
      first.addFirst(new JobEvent.Revised(revision));
    }
    first.addAll(scheduler.first());
    return new Hosted<>(hosted.shell(), first);
  }

  /** With an empty journal. */
  Hosted<JobEvent> start(Journal journal) {
    return start(Clock.SYSTEM, journal, new Job(config), 0);
  }

  /** The core at the point where the journal ends, and the first events for it. */
  private Hosted<JobEvent> start(Clock clock, Journal journal, Job job, int entries) {
    var progress = new ProgressPacer(report::publish, config.job().worker().script());
    var ports =
        new Ports(
            clock,
            transport,
            journal,
            action -> perform(action, progress),
            report::observe,
            config.job().seed(),
            fatal);
    var balanced = new CompactingJob(job, config, entries, CompactingJob.ENTRIES);
    Core<JobEvent> watched =
        (event, fx) -> {
          if (!(event instanceof JobEvent.HealthCheck)) {
            progress.news();
          }
          balanced.on(event, fx);
        };
    return new Hosted<>(
        CoreShell.of(new PausedTimers(new PacedRegistrations(watched), config.beatNs()), ports),
        first(job, entries > 0));
  }

  private List<JobEvent> first(Job job, boolean resumed) {
    var first = new ArrayList<JobEvent>();
    job.resize(wanted).ifPresent(first::add);
    boolean groupStays = resumed && first.isEmpty();
    first.add(
        reopen && job.reopenable()
            ? new JobEvent.Reopened(incarnation, lastStep)
            : new JobEvent.Started(incarnation, resumed, lastStep, groupStays));
    return first;
  }

  /** As a resumed job, which asks what is on storage and so does not begin again at step 0. */
  private List<JobEvent> withoutJournal(List<JobEvent> known) {
    var first = new ArrayList<>(known);
    first.add(new JobEvent.Started(incarnation, true, lastStep, false));
    return first;
  }

  /** How far the run came by {@code progress.json}; nothing before its first group. */
  static List<JobEvent> reached(RunFolder folder, JobConfig config) {
    try {
      return RunFiles.read(folder.progress(), Progress.class).stream()
          .filter(progress -> progress.generation() > 0)
          .<JobEvent>map(progress ->
              new JobEvent.Carried(
                  new Generation(progress.generation()),
                  progress.step(),
                  List.of(),
                  List.of(),
                  config.size()))
          .toList();
    } catch (IOException damaged) { // must not stop a run whose journal is intact
      return List.of();
    }
  }

  /** What agents say, as events. */
  static LinkHandler handler(Consumer<JobEvent> core) {
    return new LinkHandler() {
      @Override
      public void received(NodeId node, ToMaster message) {
        core.accept(new JobEvent.FromAgent(node, message));
      }

      @Override
      public void disconnected(NodeId node, String reason) {
        core.accept(new JobEvent.LinkLost(node, reason));
      }
    };
  }

  private void perform(Effects.Action action, ProgressPacer progress) {
    switch ((JobAction) action) {
      case JobAction.Publish(var state, var view) -> progress.offer(state, view, System.nanoTime());
      case JobAction.Disconnect(var node) -> disconnect.accept(node);
      case JobAction.Answer answer -> answers.accept(answer);
      case JobAction.KeepRevision(var trained) -> keep.accept(trained);
      case JobAction.KeepChange change -> changes.accept(change);
      case JobAction.AskScheduler question -> scheduler.ask(question);
      case JobAction.Finish(var result) -> {
        scheduler.end(result); // before the result, after which this process may be ended
        progress.flush();
        report.finish(result);
      }
    }
  }

  /** A core's shell and the events it must handle before any other. */
  record Hosted<E>(Behavior<E> shell, List<E> first) {}
}
