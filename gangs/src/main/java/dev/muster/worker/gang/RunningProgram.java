package dev.muster.worker.gang;

import java.util.HashSet;
import java.util.Set;

/** What an island knows of a program that is not over. Other islands may tell of it first. */
final class RunningProgram {
  private final ProgramId id;
  private final Set<Integer> certain = new HashSet<>(); // stages elsewhere that have their place
  private SubGraph graph; // null until the client's message is here
  private boolean abandoned;
  private int left;

  RunningProgram(ProgramId id) {
    this.id = id;
  }

  ProgramId id() {
    return id;
  }

  SubGraph graph() {
    return graph;
  }

  void submitted(SubGraph its) {
    graph = its;
    left = its.nodes().size();
  }

  void placedElsewhere(int stage) {
    certain.add(stage);
  }

  /** Before it was submitted here. */
  void abandon() {
    abandoned = true;
  }

  boolean abandoned() {
    return abandoned;
  }

  /** Whether all that a stage gets from other islands is sure to come. */
  boolean isCertain(SubGraph.Node node) {
    return certain.containsAll(node.outside());
  }

  /** Whether this was the last stage here. */
  boolean done() {
    return --left == 0;
  }
}
