package dev.muster.worker.host;

import dev.muster.worker.actor.CoreShell;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;

/** Starts the actors below an agent's. */
interface ActorSpawner {
  <T> ActorRef<T> spawn(Behavior<T> behavior, String name);

  /** Each child has a thread of its own, so a slow disk under one worker delays no other. */
  static ActorSpawner childrenOf(ActorContext<?> parent) {
    return new ActorSpawner() {
      @Override
      public <T> ActorRef<T> spawn(Behavior<T> behavior, String name) {
        return parent.spawn(behavior, name, CoreShell.ownThread(parent.getSystem()));
      }
    };
  }
}
