package dev.muster.worker.gang.threads;

import dev.muster.worker.gang.GangCommand;
import dev.muster.worker.gang.GangMessage;
import dev.muster.worker.gang.GangMessage.ToHost;
import dev.muster.worker.gang.ProgramId;
import dev.muster.worker.gang.line.HostConnection;
import dev.muster.worker.gang.line.HostConnectionMessage;
import java.io.IOException;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A host that is a process, seen from its island. What it needs for a gang, programs and what their
 * stages gave, goes before its orders. It is lost when its connection ends. Any thread.
 */
final class HostProcess implements HostPool.Host {
  private static final Logger LOG = LoggerFactory.getLogger(HostProcess.class);

  private final HostPool.Place place;
  private final Process process;
  private final Function<ProgramId, RemoteProgram> programs; // that run; null for others
  private final Map<ProgramId, Known> known = new HashMap<>();
  private final CompletableFuture<HostConnection> line = new CompletableFuture<>();
  private volatile boolean stopped;

  /** A program whose folder it may use, and stages of which it was or will be given all. */
  private record Known(RemoteProgram program, Set<Integer> inputs) {}

  HostProcess(HostPool.Place place, Process process, Function<ProgramId, RemoteProgram> programs) {
    this.place = place;
    this.process = process;
    this.programs = programs;
    process.onExit().thenAccept(this::ended);
  }

  private void ended(Process its) {
    line.completeExceptionally(
        new IllegalStateException(
            ("a host's process ended before it could compute: host=%s pid=%d exit=%d;"
                    + " see its output for the cause")
                .formatted(place, its.pid(), its.exitValue())));
  }

  /** Ends when it can compute, or cannot. */
  CompletableFuture<HostConnection> connected() {
    return line;
  }

  /** Reads until the process is gone. */
  void serve(HostConnection its) {
    var reason = "its connection ended";
    line.complete(its);
    try (its) {
      for (var next = its.receive(); next.isPresent(); next = its.receive()) {
        heard(next.get());
      }
    } catch (IOException | RuntimeException e) {
      reason = e.toString();
    }
    process.destroyForcibly(); // what is lost must not compute on
    forgetAll();
    if (!stopped) {
      LOG.warn("a host is lost: host={} pid={} reason={}", place, process.pid(), reason);
    }
    place.lost();
  }

  private void heard(Object message) {
    switch (message) {
      case HostConnectionMessage.Output(var id, int stage, int rank, var value) -> {
        var program = programs.apply(id);
        if (program != null) {
          program.results().put(stage, rank, value);
        }
      }
      case HostConnectionMessage.Left(var id) -> left(id);
      case GangMessage.ToIsland its -> place.island().accept(its);
      default -> throw new IllegalStateException("not for an island: " + message);
    }
  }

  @Override
  public synchronized void tell(ToHost message) {
    if (message instanceof GangMessage.Orders(var orders)) {
      orders.forEach(this::prepare);
    }
    line.join().send(message);
  }

  private void prepare(GangCommand order) {
    var its = known.computeIfAbsent(order.program(), this::begin);
    if (its == null) {
      return; // it is over, and the host will be told
    }
    for (int input : order.inputs()) {
      if (its.inputs().add(input)) {
        its.program().results().of(input).thenAccept(all -> give(order.program(), input, all));
      }
    }
  }

  private Known begin(ProgramId id) {
    var program = programs.apply(id);
    if (program == null || !program.uses().enter()) {
      return null;
    }
    line.join().send(program.begin());
    return new Known(program, new HashSet<>());
  }

  private void give(ProgramId id, int stage, List<Object> all) {
    var values = all.stream().map(value -> (byte[]) value).toList();
    line.join().send(new HostConnectionMessage.Inputs(id, stage, values));
  }

  /** A program does not run any more. */
  synchronized void over(ProgramId id) {
    if (known.containsKey(id)) {
      line.join().send(new HostConnectionMessage.Over(id));
    }
  }

  private synchronized void left(ProgramId id) {
    var its = known.remove(id);
    if (its != null) {
      its.program().uses().leave();
    }
  }

  private synchronized void forgetAll() {
    List.copyOf(known.keySet()).forEach(this::left);
  }

  @Override
  public void stop() {
    stopped = true;
    process.destroyForcibly();
  }

  /** Returns when the process is gone. */
  void await() {
    process.onExit().join();
  }
}
