package dev.muster.worker.gang.threads;

import com.typesafe.config.ConfigFactory;
import dev.muster.protocol.PeerId;
import dev.muster.protocol.core.Core;
import dev.muster.protocol.core.Effects;
import dev.muster.worker.actor.Clock;
import dev.muster.worker.actor.CoreShell;
import dev.muster.worker.actor.Journal;
import dev.muster.worker.actor.Ports;
import dev.muster.worker.gang.GangAction;
import dev.muster.worker.gang.GangMessage;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;

/** An actor for each core of this JVM, and the ways to all peers. Any thread. */
final class Actors implements AutoCloseable {
  private final ActorSystem<Task> system =
      ActorSystem.create(topmost(), "gangs", ConfigFactory.load("muster-agent"));
  private final Map<PeerId, Consumer<GangMessage>> peers = new ConcurrentHashMap<>();

  /** For the topmost actor, which has all others below it. */
  private record Task(Consumer<ActorContext<Task>> run) {}

  private static Behavior<Task> topmost() {
    return Behaviors.receive((context, task) -> {
      task.run().accept(context);
      return Behaviors.same();
    });
  }

  /**
   * Returns when the actor is there.
   *
   * @param shell does what the core asks for, but for messages
   * @param fatal hears of a broken core
   */
  <E> ActorRef<E> spawn(Core<E> core, Consumer<GangAction> shell, Consumer<Throwable> fatal) {
    var started = new CompletableFuture<ActorRef<E>>();
    var behavior = CoreShell.of(core, ports(shell, fatal));
    system.tell(new Task(context -> started.complete(context.spawnAnonymous(behavior))));
    return started.join();
  }

  private Ports ports(Consumer<GangAction> shell, Consumer<Throwable> fatal) {
    return new Ports(
        Clock.SYSTEM,
        (to, message) -> {
          throw new IllegalStateException("gangs are no peers of a master: to=" + to);
        },
        Journal.NONE,
        action -> perform(action, shell),
        observation -> {},
        0,
        fatal);
  }

  private void perform(Effects.Action action, Consumer<GangAction> shell) {
    if (action instanceof GangAction.Tell(var to, var message)) {
      peers.get(to).accept(message);
    } else {
      shell.accept((GangAction) action);
    }
  }

  /** Messages to this peer go there from now on. */
  void connect(PeerId peer, Consumer<GangMessage> to) {
    peers.put(peer, to);
  }

  boolean knows(PeerId peer) {
    return peers.containsKey(peer);
  }

  /** Runs a task once the actor has ended, however it did. */
  void whenEnded(ActorRef<?> actor, Runnable task) {
    var ended = new Task(context -> task.run());
    system.tell(new Task(context -> context.watchWith(actor, ended)));
  }

  void stop(ActorRef<?> actor) {
    system.tell(new Task(context -> context.stop(actor)));
  }

  /** Returns when all of them have ended. */
  @Override
  public void close() {
    system.terminate();
    system.getWhenTerminated().toCompletableFuture().join();
  }
}
