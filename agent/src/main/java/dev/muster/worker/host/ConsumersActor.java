package dev.muster.worker.host;

import dev.muster.protocol.WorkerId;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.local.ToWorker;
import dev.muster.worker.agent.AgentEvent;
import dev.muster.worker.local.LocalConnection;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Owns the connections of the processes that take ranges of data and are no workers. */
final class ConsumersActor {
  private static final Logger LOG = LoggerFactory.getLogger(ConsumersActor.class);

  sealed interface Command {
    WorkerId consumer();
  }

  record Connected(WorkerId consumer, LocalConnection connection) implements Command {}

  record Tell(WorkerId consumer, ToWorker message) implements Command {}

  private record SocketReady(WorkerId consumer) implements Command {}

  private final ActorRef<Command> self;
  private final ToWorker.Welcome welcome;
  private final Consumer<AgentEvent> sink;
  private final Map<WorkerId, LocalConnection> connections = new HashMap<>();

  private ConsumersActor(
      ActorRef<Command> self, ToWorker.Welcome welcome, Consumer<AgentEvent> sink) {
    this.self = self;
    this.welcome = welcome;
    this.sink = sink;
  }

  static Behavior<Command> of(ToWorker.Welcome welcome, Consumer<AgentEvent> sink) {
    return Behaviors.setup(context ->
        Behaviors.receiveMessage(new ConsumersActor(context.getSelf(), welcome, sink)::on));
  }

  /** A restart would lose the connections of all consumers, so an exception closes only one. */
  private Behavior<Command> on(Command command) {
    var id = command.consumer();
    try {
      serve(id);
      if (command instanceof Connected next) {
        connect(id, next.connection);
      } else if (command instanceof Tell tell && connections.containsKey(id)) {
        connections.get(id).send(tell.message);
      }
    } catch (RuntimeException e) {
      LOG.error("a consumer is disconnected after an error: consumer={}", id, e);
      if (connections.containsKey(id)) {
        connections.get(id).refuse(e.toString());
      }
    }
    if (connections.containsKey(id) && connections.get(id).closedBecause().isPresent()) {
      left(id);
    }
    return Behaviors.same();
  }

  private void connect(WorkerId id, LocalConnection connection) {
    if (connections.putIfAbsent(id, connection) != null) {
      connection.refuse("already connected: worker=" + id);
      return;
    }
    connection.whenReady(() -> self.tell(new SocketReady(id)));
    connection.send(welcome);
    serve(id);
  }

  private void serve(WorkerId id) {
    var connection = connections.get(id);
    if (connection != null) {
      connection.serve(message -> heard(id, message));
      connection.closedBecause().ifPresent(_ -> left(id));
    }
  }

  private void heard(WorkerId id, FromWorker message) {
    if (message instanceof FromWorker.DatasetRequest) {
      sink.accept(new AgentEvent.Said(id, message));
    } else {
      LOG.warn("ignored, a consumer takes ranges only: consumer={} message={}", id, message);
    }
  }

  private void left(WorkerId id) {
    connections.remove(id);
    sink.accept(new AgentEvent.Said(id, ConsumersDoor.left()));
  }
}
