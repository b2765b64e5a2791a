package dev.muster.worker.gang.threads;

import dev.muster.collectives.Communicator;
import dev.muster.collectives.Groups;
import dev.muster.worker.gang.GangCommand;
import dev.muster.worker.gang.Program;
import java.nio.file.Path;

/** Forms the groups of one program's stages. Any thread. */
interface StageGroups {
  long BYTES_PER_RANK = 64L << 20;

  /** Returns when all devices of the gang have joined. */
  Communicator join(GangCommand order, int rank);

  /** A device has computed its part without an error, and closes its group next. */
  default void finish(GangCommand order, Communicator group) {}

  /** Wakes the devices that wait in one of the groups, now or later. */
  void revoke(String why);

  static Groups.Spec spec(Path folder, String name, int stage, int devices) {
    return new Groups.Spec(folder, name, stage + 1, devices, 0, BYTES_PER_RANK);
  }

  /** For devices that all share the memory of this folder. */
  record OnOneMachine(Program program, Groups groups, Path folder) implements StageGroups {
    /** Programs may have any name, but groups may not. */
    private Groups.Spec spec(int stage) {
      var name = program.name().replaceAll("[^A-Za-z0-9._-]", "_");
      name = name.isEmpty() ? "_" : name.substring(0, Math.min(name.length(), 64));
      return StageGroups.spec(folder, name, stage, program.stages().get(stage).devices());
    }

    @Override
    public Communicator join(GangCommand order, int rank) {
      return groups.join(spec(order.stage()), rank);
    }

    @Override
    public void revoke(String why) {
      for (int stage = 0; stage < program.stages().size(); stage++) {
        try (var monitor = groups.monitor(spec(stage))) {
          monitor.revoke(why);
        }
      }
    }
  }
}
