package dev.muster.master.wiring;

import dev.muster.master.journal.EntryCodec;
import dev.muster.master.journal.PersistentJournal;
import dev.muster.worker.actor.CoreShell;
import dev.muster.worker.actor.Journal;
import java.util.function.Consumer;
import java.util.function.LongConsumer;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.ChildFailed;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;

/**
 * The only master: reads the journal, then starts the job's shell with what was in it. It has no
 * core of its own because it only puts two actors in order.
 */
final class MasterActor {
  /** The journal has been read to its end. */
  record Opened(Journal journal) {}

  private MasterActor() {}

  static <E> Behavior<Opened> of(
      EntryCodec codec,
      JournalReader<E> reading,
      Inbox<E> inbox,
      LongConsumer needless,
      Consumer<Throwable> fatal) {
    return Behaviors.setup(context -> {
      var self = context.getSelf();
      context.spawn(
          PersistentJournal.of(
              codec,
              reading::read, // on the journal's thread, before its Opened
              journal -> self.tell(new Opened(journal)),
              needless,
              fatal),
          "journal");
      return Behaviors.receive(Opened.class)
          .onMessage(
              Opened.class,
              opened -> {
                start(context, reading.end(opened.journal()), inbox);
                return Behaviors.same();
              })
          .onSignal(ChildFailed.class, failed -> fail(failed.getCause(), fatal))
          .build();
    });
  }

  private static <E> void start(
      ActorContext<Opened> context, JobHost.Hosted<E> job, Inbox<E> inbox) {
    var shell = context.spawn(job.shell(), "job", CoreShell.ownThread(context.getSystem()));
    context.watch(shell);
    job.first().forEach(shell::tell);
    inbox.open(shell::tell);
  }

  private static Behavior<Opened> fail(Throwable cause, Consumer<Throwable> fatal) {
    fatal.accept(cause);
    return Behaviors.stopped();
  }
}
