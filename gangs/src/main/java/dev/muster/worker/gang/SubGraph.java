package dev.muster.worker.gang;

import java.util.List;

/**
 * The stages of one program on one island: all that the island is told of it, in one message.
 *
 * @param program its name
 * @param nodes in the order of the program
 * @param others islands that have the other stages
 */
public record SubGraph(ProgramId id, String program, List<Node> nodes, List<String> others) {
  /**
   * One stage.
   *
   * @param stage its number in the program
   * @param inputs numbers of the stages that it gets something from
   * @param outside those of them that are on other islands
   * @param receivers other islands that get something from it
   */
  public record Node(
      int stage,
      String name,
      int devices,
      List<Integer> inputs,
      List<Integer> outside,
      List<String> receivers) {}
}
