package dev.muster.master.wiring;

import dev.muster.master.job.state.JobEvent;
import dev.muster.protocol.run.RunFolder;
import dev.muster.raft.SharedLog;
import dev.muster.worker.actor.CoreShell;
import java.io.IOException;
import java.util.List;
import org.apache.pekko.actor.PoisonPill;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.javadsl.Adapter;

/** The shell of the job's core for a term in which this master leads. */
record TermShell(ActorRef<JobEvent> core) implements LeaderInbox.Place {
  /**
   * Starts the core, and replays the log into it.
   *
   * @param ifEmpty the events that precede the start if the log has no entry
   */
  static TermShell start(
      ActorSystem<?> system,
      RunFolder folder,
      SharedLog.Term term,
      JobHost host,
      JournalCount count,
      List<JobEvent> ifEmpty)
      throws IOException {
    var read = new JobJournalReplay(host.config());
    RunJournal.read(folder, term.entries(), read::read);
    var hosted = host.resume(read, new TermJournal(term), count, ifEmpty);
    var core =
        system.systemActorOf(hosted.shell(), "job-" + term.number(), CoreShell.ownThread(system));
    hosted.first().forEach(core::tell);
    return new TermShell(core);
  }

  @Override
  public void tell(JobEvent event) {
    core.tell(event);
  }

  @Override
  public void end() {
    Adapter.toClassic(core).tell(PoisonPill.getInstance(), null);
  }
}
