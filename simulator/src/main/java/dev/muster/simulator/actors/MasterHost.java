package dev.muster.simulator.actors;

import dev.muster.master.wiring.TermJournal;
import dev.muster.protocol.PeerId;
import dev.muster.protocol.core.Core;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.Message;
import dev.muster.worker.actor.Journal;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * A master's process: the production shell of its core, and the production encoding of its journal.
 * How long a write takes is the world's to say.
 */
final class MasterHost<E> extends ActorHost<E> {
  private ActorRef<E> shell; // null before the first event

  MasterHost(
      ActorHosts system,
      PeerId id,
      Core<E> core,
      BiFunction<PeerId, Message, E> inbound,
      Consumer<Effects.Action> actions) {
    super(system, id, core, inbound, actions);
  }

  /** The production journal loses the same. */
  @Override
  public List<Object> durableJournal() {
    var left = super.durableJournal();
    time.journal.tear(left.size());
    return left;
  }

  @Override
  protected void handle(E event) {
    time.play(() -> {
      if (shell == null) {
        shell = spawn(shell(opened()));
      }
      shell.tell(event);
    });
  }

  /** The core was brought up from the world's copy of the journal: both must be the same. */
  private Journal opened() {
    if (!resumable()) {
      time.journal.neverRead();
    }
    var encoded = new TermJournal(time.journal);
    var kept = new ArrayList<>();
    encoded.read(kept::add);
    if (!kept.equals(journal())) {
      throw new IllegalStateException(
          "the journal was read back differently: expected=" + journal() + " actual=" + kept);
    }
    return (entry, durable) -> {
      keep(entry);
      encoded.append(entry, () -> later(persistNs(), () -> time.play(durable)));
    };
  }
}
