package dev.muster.worker.gang.threads;

import dev.muster.worker.gang.GangCommand;
import dev.muster.worker.gang.Program;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** One program that runs, as the devices of this process see it. Any thread. */
final class Computation {
  private final Program program;
  private final StageWork work;
  private final StageGroups groups;
  private final StageData data;
  private final ReferenceCount uses; // of the folder

  /**
   * One program.
   *
   * @param uses counts the users of the folder where the program's groups meet: each device that
   *     computes, and the program itself
   */
  Computation(
      Program program, StageWork work, StageGroups groups, StageData data, ReferenceCount uses) {
    this.program = program;
    this.work = work;
    this.groups = groups;
    this.data = data;
    this.uses = uses;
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
            () -> groups.join(order, rank));
    try {
      var output = work.compute(shard);
      shard.formed().ifPresent(group -> groups.finish(order, group));
      data.put(order.stage(), rank, output);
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
      return; // no device is inside the computation, and none can enter
    }
    try {
      groups.revoke(why);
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
