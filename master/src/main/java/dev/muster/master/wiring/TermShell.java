package dev.muster.master.wiring;

import dev.muster.master.job.state.JobEvent;
import dev.muster.master.journal.SharedLog;
import dev.muster.worker.actor.CoreShell;
import java.util.List;
import org.apache.pekko.actor.PoisonPill;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.javadsl.Adapter;

/** The shell of the job's core for a term in which this master leads. */
record TermShell(ActorRef<JobEvent> core) implements LeaderInbox.Place {
  /**
   * Brings the core to where the log ends.
   *
   * @param ifEmpty what precedes the start if the log has no entry
   */
  static TermShell start(
      ActorSystem<?> system,
      SharedLog.Term term,
      JobHost host,
      JournalCount count,
      List<JobEvent> ifEmpty) {
    var journal = new TermJournal(term);
    var reading = host.reading(count, ifEmpty);
    journal.read(reading::read);
    var hosted = reading.end(journal);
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
