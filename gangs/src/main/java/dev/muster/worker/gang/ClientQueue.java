package dev.muster.worker.gang;

import dev.muster.protocol.PeerId;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;

/**
 * One client's share of an island: its gangs first in, first out, and its use of the devices by
 * stride scheduling (Waldspurger and Weihl, 1995): the client that has used least for its share is
 * next.
 */
final class ClientQueue implements Comparable<ClientQueue> {
  private static final long FIRST_GUESS_NS = 1_000_000;

  /** A stage that has no place in the order yet. */
  record Waiting(RunningProgram program, SubGraph.Node node) {}

  private final PeerId client;
  private final Deque<Waiting> waiting = new ArrayDeque<>();
  private int weight = 1;
  private int placed; // gangs that are not done
  private double usedNs; // of one device, for a weight of 1
  private long expectedNs = FIRST_GUESS_NS;
  private long newest;

  ClientQueue(PeerId client) {
    this.client = client;
  }

  PeerId client() {
    return client;
  }

  /** Whether a program of this number has been submitted here. */
  boolean knows(long number) {
    return number <= newest;
  }

  /**
   * Puts the stages of a program behind those that wait.
   *
   * @param leastNs the usage of the client that was placed last; an idle client is raised to it, so
   *     that it cannot save up unused time
   */
  void add(RunningProgram program, int newWeight, double leastNs) {
    if (waiting.isEmpty() && placed == 0) {
      usedNs = Math.max(usedNs, leastNs);
    }
    weight = newWeight;
    newest = program.id().number();
    program.graph().nodes().forEach(node -> waiting.add(new Waiting(program, node)));
  }

  /** Null when nothing waits. */
  Waiting head() {
    return waiting.peek();
  }

  List<Waiting> waiting() {
    return List.copyOf(waiting);
  }

  void drop(RunningProgram program) {
    waiting.removeIf(each -> each.program() == program);
  }

  /** What a gang of this client is expected to take: as long as the last one did. */
  long expectedNs() {
    return expectedNs;
  }

  double usedNs() {
    return usedNs;
  }

  /** The first of those that wait has its place; what it takes is known later. */
  void placed(int devices) {
    waiting.remove();
    placed++;
    usedNs += (double) expectedNs * devices / weight;
  }

  /** A gang is over that was expected to take so long. */
  void done(int devices, long thoughtNs, long ns) {
    usedNs += (double) (ns - thoughtNs) * devices / weight;
    expectedNs = Math.max(1, ns);
    placed--;
  }

  /** A gang ended early: it counts as expected. */
  void ended() {
    placed--;
  }

  @Override
  public int compareTo(ClientQueue other) {
    int byUse = Double.compare(usedNs, other.usedNs);
    return byUse != 0 ? byUse : client.compareTo(other.client);
  }
}
