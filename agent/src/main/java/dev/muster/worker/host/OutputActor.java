package dev.muster.worker.host;

import dev.muster.worker.process.ProcessOutput;
import java.time.Duration;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.apache.pekko.actor.typed.PostStop;
import org.apache.pekko.actor.typed.Props;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;

/**
 * The child of a {@link WorkerActor} that prints the worker's output a few times a second, and the
 * rest when its parent stops. A console that blocks so holds up no socket.
 */
final class OutputActor {
  private static final Duration INTERVAL = Duration.ofMillis(100);
  private static final String DISPATCHER = "muster-output-dispatcher";

  private record Due() {}

  private OutputActor() {}

  static void spawn(ActorContext<?> worker, ProcessOutput output) {
    boolean hasDispatcher = worker.getSystem().settings().config().hasPath(DISPATCHER);
    var props = hasDispatcher ? DispatcherSelector.fromConfig(DISPATCHER) : Props.empty();
    worker.spawn(of(output), "output", props);
  }

  private static Behavior<Due> of(ProcessOutput output) {
    return Behaviors.withTimers(timers -> {
      timers.startTimerWithFixedDelay(new Due(), INTERVAL);
      return Behaviors.receive(Due.class)
          .onAnyMessage(_ -> after(output::read))
          .onSignal(PostStop.class, _ -> after(output::end))
          .build();
    });
  }

  private static Behavior<Due> after(Runnable action) {
    action.run();
    return Behaviors.same();
  }
}
