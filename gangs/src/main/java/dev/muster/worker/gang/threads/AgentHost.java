package dev.muster.worker.gang.threads;

import dev.muster.worker.gang.GangMessage;
import dev.muster.worker.gang.HostRoster;
import dev.muster.worker.gang.ProgramId;
import dev.muster.worker.gang.line.AgentMessage;
import dev.muster.worker.gang.line.HostConnectionMessage;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** One place of an island, and the agent that has it now. On the thread of its pool. */
final class AgentHost {
  private static final Logger LOG = LoggerFactory.getLogger(AgentHost.class);

  private final HostPool.Place place;
  private final Function<ProgramId, SpreadProgram> programs; // that run; null for others
  private final CompletableFuture<Void> firstAdmitted = new CompletableFuture<>();
  private volatile boolean expectsLoss;
  private long session;
  private Consumer<Object> link; // null while the place is vacant
  private List<String> endpoints; // of its devices
  private String address; // of its bulk server; null until it has answered
  private ProgramFeed feed;

  /** Until the island confirms each return, its messages are for an earlier agent. */
  private int unconfirmed;

  AgentHost(HostPool.Place place, Function<ProgramId, SpreadProgram> programs) {
    this.place = place;
    this.programs = programs;
  }

  CompletableFuture<Void> firstAdmitted() {
    return firstAdmitted;
  }

  void expectLoss() {
    expectsLoss = true;
  }

  void open(HostRoster.Up up, long number, String controller, Consumer<Object> toAgent) {
    session = number;
    link = toAgent;
    endpoints = List.copyOf(up.devices().values());
    var devices = List.copyOf(up.devices().keySet());
    link.accept(new AgentMessage.Open(session, place.name(), place.number(), devices, controller));
  }

  /** Returns the address of its bulk server, if it had one. */
  Optional<String> lose(String reason) {
    final var former = Optional.ofNullable(address);
    if (address != null) {
      feed.forgetAll();
      place.lost();
      if (!expectsLoss) {
        LOG.warn("a host is lost: host={} node={}", place, reason);
      }
    }
    link = null;
    address = null;
    return former;
  }

  void heard(Object message) {
    if (address == null) {
      if (message instanceof AgentMessage.Opened opened && opened.session() == session) {
        address = opened.address();
        feed = new ProgramFeed(inSession(), id -> remote(programs.apply(id)));
        unconfirmed++;
        place.island().accept(new GangMessage.HostBack(place.number()));
      }
      return;
    }
    switch (message) {
      case HostConnectionMessage.Output output ->
          with(output.program(), program -> program.put(output, address));
      case AgentMessage.Locate(var id, int stage) ->
          with(id, program -> program.locate(stage).thenAccept(inSession()));
      case GangMessage.ToIsland report -> place.island().accept(report);
      default -> throw new IllegalStateException("not for an island: " + message);
    }
  }

  private static RemoteProgram remote(SpreadProgram program) {
    return program == null ? null : program.remote();
  }

  private void with(ProgramId id, Consumer<SpreadProgram> action) {
    Optional.ofNullable(programs.apply(id)).ifPresent(action);
  }

  /** What is sent later must not reach the next agent in this place. */
  private Consumer<Object> inSession() {
    long own = session;
    return message -> {
      if (own == session && message instanceof HostConnectionMessage.Inputs inputs) {
        with(inputs.program(), program -> program.holders(inputs).ifPresent(this::send));
      }
      if (own == session) {
        send(message);
      }
    };
  }

  void send(Object message) {
    if (address != null) {
      link.accept(message);
    }
  }

  void tell(GangMessage.ToHost message) {
    if (message instanceof GangMessage.Admitted) {
      unconfirmed--;
      firstAdmitted.complete(null);
    } else if (address != null && unconfirmed == 0) {
      if (message instanceof GangMessage.Orders(var orders)) {
        for (var order : orders) {
          with(order.program(), it -> it.placed(order, endpoints.get(order.part().first())));
        }
      }
      feed.tell(message);
    }
  }

  void over(ProgramId id) {
    if (address != null) {
      feed.over(id);
      feed.left(id);
    }
  }
}
