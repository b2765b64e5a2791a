package dev.muster.worker.host;

import com.typesafe.config.ConfigFactory;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;

/** One actor system for all tests that play the agent's actor themselves. */
final class TestActors {
  static final ActorTestKit KIT =
      ActorTestKit.create(
          ConfigFactory.parseString(
                  "pekko { daemonic = on, actor.testkit.typed.single-expect-default = 30s }")
              .withFallback(ConfigFactory.parseResources("muster-agent.conf")));

  /** The tests run side by side, so their actors have no names. */
  static final ActorSpawner SPAWNER =
      new ActorSpawner() {
        @Override
        public <T> ActorRef<T> spawn(Behavior<T> behavior, String name) {
          return KIT.spawn(behavior);
        }
      };

  private TestActors() {}
}
