package dev.muster.worker.gang.threads;

import dev.muster.protocol.WorkerId;
import dev.muster.protocol.local.ToWorker;
import dev.muster.worker.gang.GangAction;
import dev.muster.worker.gang.GangCommand;
import dev.muster.worker.gang.GangHost;
import dev.muster.worker.gang.GangMessage;
import dev.muster.worker.gang.ProgramId;
import dev.muster.worker.gang.line.AgentMessage;
import dev.muster.worker.gang.line.HostConnectionMessage;
import dev.muster.worker.gang.line.SharedFolder;
import dev.muster.worker.gang.line.ValueTransfers;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Base64;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.BiConsumer;
import java.util.function.Consumer;

/**
 * The shell of a {@link GangHost} in an agent. It fetches the large values of other hosts while the
 * devices compute, and passes each device what its gangs need. For one thread at a time.
 */
final class DeviceDispatcher {
  /** With their encoding as text, two of these fit into a message to a worker. */
  private static final int BATCH_BYTES = 256 << 10;

  /**
   * The ways out.
   *
   * @param later runs a task in turn with the other calls
   */
  record Ports(
      Consumer<Object> controller,
      BiConsumer<WorkerId, ToWorker> workers,
      Executor later,
      ValueTransfers transfers) {}

  private static final class Hosted {
    final HostConnectionMessage.Begin begin; // with the path of its folder on this host
    final Path folder;
    final List<GangCommand> orders = new ArrayList<>();
    final Set<Integer> devices = new HashSet<>(); // that may use the folder
    final Map<Integer, Set<Integer>> readers = new HashMap<>(); // the devices of each input
    final Map<Integer, List<String>> holders = new HashMap<>();
    final Map<Integer, HostConnectionMessage.Inputs> inputs = new HashMap<>();
    boolean hasWork;
    boolean isOver;
    String failure; // null while all has arrived

    Hosted(HostConnectionMessage.Begin sent, Path root) {
      folder = root.resolve(sent.folder());
      begin =
          new HostConnectionMessage.Begin(
              sent.program(), folder.toString(), sent.stages(), sent.work());
      hasWork = sent.work().length > 0;
    }
  }

  private final AgentMessage.Open host;
  private final String address;
  private final Path root;
  private final Ports ports;
  private final HostLoop loop;
  private final Map<ProgramId, Hosted> programs = new HashMap<>();
  private final Map<Integer, List<String>> unsent = new TreeMap<>(); // by device
  private int unsentChars;

  /** The address is that of this host's bulk server, and the root has the program folders. */
  DeviceDispatcher(AgentMessage.Open host, String address, Path root, Ports ports) {
    this.host = host;
    this.address = address;
    this.root = root;
    this.ports = ports;
    var island = GangMessage.island(host.island());
    this.loop =
        new HostLoop(new GangHost(island, host.number(), host.devices().size()), this::perform);
  }

  void fromController(Object message) throws IOException {
    switch (message) {
      case HostConnectionMessage.Begin begin -> begin(new Hosted(begin, root));
      case HostConnectionMessage.Inputs inputs -> with(inputs.program(), it -> fetch(it, inputs));
      case HostConnectionMessage.Over(var id) -> with(id, this::over);
      case AgentMessage.Holders(var id, int stage, var addresses) ->
          with(id, program -> program.holders.put(stage, addresses));
      case AgentMessage.Located located ->
          with(located.program(), it -> it.devices.forEach(device -> send(device, located)));
      case AgentMessage.PeerLost(var peer) -> ports.transfers.lose(peer);
      case GangMessage.ToHost order -> loop.on(order);
      default -> throw new IllegalStateException("not for a host: " + message);
    }
    flush();
  }

  /** The workers of an earlier session are ignored until they have been killed. */
  void fromDevice(WorkerId worker, Object message) {
    int device = host.devices().indexOf(worker);
    if (device < 0) {
      return;
    }
    switch (message) {
      case GangMessage.ToHost event -> loop.on(event);
      case HostConnectionMessage.Left(var id) -> {
        var program = programs.get(id);
        program.devices.remove(device);
        removeIfUnused(program);
      }
      default -> ports.controller.accept(message);
    }
    flush();
  }

  private void with(ProgramId id, Consumer<Hosted> action) {
    var program = programs.get(id);
    if (program != null && !program.isOver) {
      action.accept(program);
    }
  }

  private void begin(Hosted program) throws IOException {
    Files.createDirectory(program.folder);
    programs.put(program.begin.program(), program);
    if (!program.hasWork) {
      var work = ports.transfers.fetch(host.controller(), RemoteProgram.work(program.folder));
      after(
          work,
          program,
          () -> {
            program.hasWork = true;
            List.copyOf(program.orders).forEach(this::ready);
          });
    }
  }

  /** Many small values go into files too, because a message to a worker could not hold them. */
  private void fetch(Hosted program, HostConnectionMessage.Inputs inputs) {
    var values = new ArrayList<>(inputs.values());
    boolean spills = values.stream().mapToLong(value -> value.length).sum() > BATCH_BYTES;
    var transfers = new ArrayList<CompletableFuture<Void>>();
    for (int rank = 0; rank < values.size(); rank++) {
      var file = RemoteProgram.output(program.folder, inputs.stage(), rank);
      if (values.get(rank).length == 0) {
        var holder = program.holders.get(inputs.stage()).get(rank);
        if (!holder.equals(address)) {
          transfers.add(ports.transfers.fetch(holder, file));
        }
      } else if (spills) {
        transfers.add(written(file, values.set(rank, new byte[0])));
      }
    }
    var here = new HostConnectionMessage.Inputs(inputs.program(), inputs.stage(), values);
    after(
        CompletableFuture.allOf(transfers.toArray(CompletableFuture[]::new)),
        program,
        () -> {
          program.inputs.put(here.stage(), here);
          program.readers.getOrDefault(here.stage(), Set.of()).forEach(to -> send(to, here));
        });
  }

  private static CompletableFuture<Void> written(Path file, byte[] value) {
    try {
      Files.write(file, value);
      return CompletableFuture.completedFuture(null);
    } catch (IOException e) {
      return CompletableFuture.failedFuture(e);
    }
  }

  private void after(CompletableFuture<Void> transfer, Hosted program, Runnable next) {
    var _ =
        transfer.whenComplete((_, failure) ->
            ports.later.execute(() -> {
              if (failure != null) {
                var cause = failure.getCause() == null ? failure : failure.getCause();
                program.failure = "cannot get a value from another host: " + cause.getMessage();
                List.copyOf(program.orders).forEach(order -> fail(order, program));
              } else if (!program.isOver) {
                next.run();
              }
              flush();
            }));
  }

  private void perform(GangAction action) {
    switch (action) {
      case GangAction.Tell(var _, var message) -> ports.controller.accept(message);
      case GangAction.Prepare(var order) -> prepare(order);
      case GangAction.Start(var order, int device) ->
          with(order.program(), program -> start(program, order, device));
      case GangAction.Cancel(var order) ->
          with(
              order.program(),
              it -> it.devices.forEach(device -> send(device, new AgentMessage.Cancel(order))));
      default -> throw new IllegalArgumentException("not for a host: " + action);
    }
  }

  /** The order of a program that is over is ready at once, and the island drops it. */
  private void prepare(GangCommand order) {
    var program = programs.get(order.program());
    if (program != null) {
      program.orders.add(order);
    }
    if (program != null && program.failure != null) {
      fail(order, program);
    } else if (program == null || program.hasWork) {
      ready(order);
    }
  }

  private void ready(GangCommand order) {
    loop.on(new GangMessage.Ready(order.number()));
  }

  private void fail(GangCommand order, Hosted program) {
    loop.on(new GangMessage.Failed(order.number(), program.failure));
  }

  private void start(Hosted program, GangCommand order, int device) {
    if (program.devices.add(device)) {
      send(device, program.begin);
    }
    for (int stage : order.inputs()) {
      var inputs = program.inputs.get(stage);
      if (program.readers.computeIfAbsent(stage, _ -> new HashSet<>()).add(device)
          && inputs != null) {
        send(device, inputs);
      }
    }
    send(device, new AgentMessage.Compute(order.of(device)));
  }

  private void over(Hosted program) {
    program.isOver = true;
    var over = new HostConnectionMessage.Over(program.begin.program());
    program.devices.forEach(device -> send(device, over));
    removeIfUnused(program);
  }

  private void removeIfUnused(Hosted program) {
    if (program.isOver && program.devices.isEmpty()) {
      programs.remove(program.begin.program());
      SharedFolder.delete(program.folder);
    }
  }

  private void send(int device, Object message) {
    var frame = Base64.getEncoder().encodeToString(HostConnectionMessage.CODEC.encode(message));
    unsent.computeIfAbsent(device, _ -> new ArrayList<>()).add(frame);
    unsentChars += frame.length();
    if (unsentChars > BATCH_BYTES) {
      flush();
    }
  }

  private void flush() {
    unsent.forEach((device, frames) ->
        ports.workers.accept(host.devices().get(device), new ToWorker.Gang(frames)));
    unsent.clear();
    unsentChars = 0;
  }
}
