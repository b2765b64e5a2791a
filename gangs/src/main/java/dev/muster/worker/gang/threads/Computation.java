package dev.muster.worker.gang.threads;

import dev.muster.collectives.Groups;
import dev.muster.worker.gang.GangCommand;
import dev.muster.worker.gang.Program;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** One program that runs, as the devices of this process see it. Any thread. */
final class Computation {
  private static final long BYTES_PER_RANK = 64L << 20;

  private final Program program;
  private final StageWork work;
  private final Groups groups;
  private final Groups.Spec[] specs; // of the groups of stages
  private final StageData data;
  private final ReferenceCount uses; // of the folder

  /**
   * One program.
   *
   * @param folder where its groups meet
   * @param uses of the folder: each device that computes, beside the program itself
   */
  Computation(
      Program program,
      StageWork work,
      Groups groups,
      Path folder,
      StageData data,
      ReferenceCount uses) {
    this.program = program;
    this.work = work;
    this.groups = groups;
    this.data = data;
    this.uses = uses;
    this.specs = new Groups.Spec[program.stages().size()];
    for (int stage = 0; stage < specs.length; stage++) {
      int devices = program.stages().get(stage).devices();
      specs[stage] =
          new Groups.Spec(folder, groupName(program), stage + 1, devices, 0, BYTES_PER_RANK);
    }
  }

  /** Programs may be called as users like, groups may not. */
  private static String groupName(Program program) {
    var name = program.name().replaceAll("[^A-Za-z0-9._-]", "_");
    return name.isEmpty() ? "_" : name.substring(0, Math.min(name.length(), 64));
  }

  /** One device's part, from beginning to end. */
  void compute(GangCommand order, int rank) throws Exception {
    if (!uses.enter()) {
      throw new ProgramLostException("the program has ended");
    }
    try {
      computePart(order, rank);
    } finally {
      uses.leave();
    }
  }

  private void computePart(GangCommand order, int rank) throws Exception {
    var its = new HashMap<String, List<Object>>();
    for (int input : order.inputs()) {
      its.put(program.stages().get(input).name(), data.await(input));
    }
    var shard =
        new Shard(
            order.name(),
            rank,
            order.size(),
            earlier -> input(order.name(), its, earlier),
            () -> groups.join(specs[order.stage()], rank));
    try {
      data.put(order.stage(), rank, work.compute(shard));
    } finally {
      shard.close();
    }
  }

  private static List<Object> input(
      String stage, Map<String, List<Object>> inputs, String earlier) {
    var its = inputs.get(earlier);
    if (its == null) {
      throw new IllegalArgumentException(
          "stage %s gets nothing from %s, only from %s".formatted(stage, earlier, inputs.keySet()));
    }
    return its;
  }

  /** Wakes all devices that wait inside it. */
  void cancel(String why) {
    data.end(why);
    if (!uses.enter()) {
      return; // nobody is inside, nor will be
    }
    try {
      for (var spec : specs) {
        try (var monitor = groups.monitor(spec)) {
          monitor.revoke(why);
        }
      }
    } finally {
      uses.leave();
    }
  }

  /** The program is over; what still computes is woken. */
  void close() {
    if (!uses.leave()) {
      cancel("the program has ended");
    }
  }
}
