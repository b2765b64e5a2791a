package dev.muster.worker.gang.threads;

import dev.muster.worker.gang.GangCommand;
import dev.muster.worker.gang.Program;
import dev.muster.worker.gang.ProgramId;
import dev.muster.worker.gang.line.AgentMessage;
import dev.muster.worker.gang.line.HostConnectionMessage;
import dev.muster.worker.gang.line.ValueTransfers;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;

/** Knows on which hosts the gangs and the large values of one program are. Any thread. */
final class SpreadProgram {
  private final ProgramId id;
  private final Program program;
  private final RemoteProgram remote;
  private final List<Stage> stages = new ArrayList<>();

  private record Part(int devices, String leader) {}

  private static final class Stage {
    final String[] holders; // by rank; empty for a small value, which travels in a message
    final TreeMap<Integer, Part> parts = new TreeMap<>(); // by their lowest rank
    final CompletableFuture<Void> placed = new CompletableFuture<>();
    int placedDevices;

    Stage(int devices) {
      holders = new String[devices];
      Arrays.fill(holders, "");
    }
  }

  SpreadProgram(ProgramId id, Program program, RemoteProgram remote) {
    this.id = id;
    this.program = program;
    this.remote = remote;
    program.stages().forEach(stage -> stages.add(new Stage(stage.devices())));
  }

  RemoteProgram remote() {
    return remote;
  }

  /** The leader is the address of the lowest rank of the order's part. */
  synchronized void placed(GangCommand order, String leader) {
    var stage = stages.get(order.stage());
    stage.parts.put(order.part().rank(), new Part(order.part().count(), leader));
    stage.placedDevices += order.part().count();
    if (stage.placedDevices == order.size()) {
      stage.placed.complete(null);
    }
  }

  /** Completes once all hosts of the gang have their orders. */
  synchronized CompletableFuture<AgentMessage.Located> locate(int number) {
    var stage = stages.get(number);
    return stage.placed.thenApply(_ -> {
      var leaders = new ArrayList<String>();
      var hostOf = new ArrayList<Integer>();
      for (var part : stage.parts.values()) {
        hostOf.addAll(Collections.nCopies(part.devices, leaders.size()));
        leaders.add(part.leader);
      }
      return new AgentMessage.Located(id, number, leaders, hostOf);
    });
  }

  /** A large value stays on its host, which serves it at this address. */
  synchronized void put(HostConnectionMessage.Output output, String address) {
    if (output.value().length == 0) {
      stages.get(output.stage()).holders[output.rank()] = address;
    }
    remote.results().put(output.stage(), output.rank(), output.value());
  }

  /** Returns nothing if all of the inputs are small. */
  synchronized Optional<AgentMessage.Holders> holders(HostConnectionMessage.Inputs inputs) {
    var addresses = List.of(stages.get(inputs.stage()).holders);
    return Optional.of(new AgentMessage.Holders(id, inputs.stage(), addresses))
        .filter(_ -> !addresses.stream().allMatch(String::isEmpty));
  }

  /** Fetches the large values that go to the client. */
  synchronized CompletableFuture<Void> fetchLast(ValueTransfers transfers) {
    var last = remote.results().last().keySet();
    var fetches = new ArrayList<CompletableFuture<Void>>();
    for (int stage = 0; stage < stages.size(); stage++) {
      var holders = stages.get(stage).holders;
      for (int rank = 0; rank < holders.length; rank++) {
        if (!holders[rank].isEmpty() && last.contains(program.stages().get(stage).name())) {
          fetches.add(transfers.fetch(holders[rank], remote.output(stage, rank)));
        }
      }
    }
    return CompletableFuture.allOf(fetches.toArray(CompletableFuture[]::new));
  }
}
