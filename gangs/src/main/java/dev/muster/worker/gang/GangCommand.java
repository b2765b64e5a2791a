package dev.muster.worker.gang;

import java.util.List;

/**
 * Tells a host its part of a gang.
 *
 * @param number the gang's place in the one order of its island
 * @param name the stage's name
 * @param inputs numbers of the stages that it gets something from
 * @param size devices of the whole gang
 */
public record GangCommand(
    long number,
    ProgramId program,
    int stage,
    String name,
    List<Integer> inputs,
    int size,
    Part part) {
  /**
   * Devices of one host.
   *
   * @param first the lowest of them, from 0 on each host
   * @param count how many, one after the other
   * @param rank the first device's rank within the gang
   */
  public record Part(int host, int first, int count, int rank) {}

  /** Returns the order as a process with only this one of the host's devices computes it. */
  public GangCommand of(int device) {
    var own = new Part(part.host, 0, part.count, part.rank + device - part.first);
    return new GangCommand(number, program, stage, name, inputs, size, own);
  }
}
