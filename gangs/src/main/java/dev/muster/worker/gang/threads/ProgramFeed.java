package dev.muster.worker.gang.threads;

import dev.muster.worker.gang.GangCommand;
import dev.muster.worker.gang.GangMessage;
import dev.muster.worker.gang.ProgramId;
import dev.muster.worker.gang.line.HostConnectionMessage;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * Sends a host in another process its orders, each program before its first order, and the results
 * of earlier stages as soon as they exist. Any thread.
 */
final class ProgramFeed {
  private final Consumer<Object> line;
  private final Function<ProgramId, RemoteProgram> programs; // that run; null for others
  private final Map<ProgramId, Known> known = new HashMap<>();

  /** A program whose folder it may use, and stages of which it was or will be given all. */
  private record Known(RemoteProgram program, Set<Integer> inputs) {}

  ProgramFeed(Consumer<Object> line, Function<ProgramId, RemoteProgram> programs) {
    this.line = line;
    this.programs = programs;
  }

  synchronized void tell(GangMessage.ToHost message) {
    if (message instanceof GangMessage.Orders(var orders)) {
      orders.forEach(this::prepare);
    }
    line.accept(message);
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
    line.accept(program.begin());
    return new Known(program, new HashSet<>());
  }

  private void give(ProgramId id, int stage, List<Object> all) {
    var values = all.stream().map(value -> (byte[]) value).toList();
    line.accept(new HostConnectionMessage.Inputs(id, stage, values));
  }

  /** A program does not run any more. */
  synchronized void over(ProgramId id) {
    if (known.containsKey(id)) {
      line.accept(new HostConnectionMessage.Over(id));
    }
  }

  /** The host no longer uses the program's folder. */
  synchronized void left(ProgramId id) {
    var its = known.remove(id);
    if (its != null) {
      its.program().uses().leave();
    }
  }

  synchronized void forgetAll() {
    List.copyOf(known.keySet()).forEach(this::left);
  }
}
