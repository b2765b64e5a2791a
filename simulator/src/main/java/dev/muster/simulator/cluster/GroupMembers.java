package dev.muster.simulator.cluster;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.List;
import java.util.function.BiConsumer;
import java.util.function.Predicate;
import java.util.stream.IntStream;

/**
 * Who has entered one group, node by node: its members one by one, or only how many they are, as
 * long as the same happens to all of them.
 */
final class GroupMembers {
  private List<SimulatedNode> nodes = new ArrayList<>(); // each once, as they entered
  private List<List<SimulatedWorker>> members = new ArrayList<>(); // per node
  private int[] numbers = new int[16]; // of the nodes
  private BitSet counted = new BitSet(); // nodes whose members are; by their places here
  private int size;

  int size() {
    return size;
  }

  List<SimulatedNode> nodes() {
    return nodes;
  }

  void enter(SimulatedNode node, SimulatedWorker member) {
    if (nodes.isEmpty() || nodes.getLast() != node) {
      add(node, new ArrayList<>());
    }
    members.getLast().add(member);
    size++;
  }

  /** As many members of a node; returns the place of their node. */
  int enter(SimulatedNode node, int count) {
    int place = add(node, List.of());
    size += count;
    counted.set(place);
    return place;
  }

  private int add(SimulatedNode node, List<SimulatedWorker> its) {
    final int place = nodes.size();
    nodes.add(node);
    members.add(its);
    numbers = place < numbers.length ? numbers : Arrays.copyOf(numbers, 2 * place);
    numbers[place] = node.index();
    return place;
  }

  int number(int place) {
    return numbers[place];
  }

  /** The numbers of the nodes whose members are only counted. */
  IntStream counted() {
    return counted.stream().map(place -> numbers[place]);
  }

  /** The members of that node are known one by one from now on. */
  void modelled(int place, List<SimulatedWorker> one) {
    if (place < members.size()) { // else it is forgotten
      members.set(place, one);
      counted.clear(place);
    }
  }

  /** Visits the individually modelled members that match {@code such}, node by node. */
  void each(Predicate<SimulatedWorker> such, BiConsumer<SimulatedNode, SimulatedWorker> action) {
    for (int node = 0; node < nodes.size(); node++) {
      for (var member : members.get(node)) {
        if (such.test(member)) {
          action.accept(nodes.get(node), member);
        }
      }
    }
  }

  void forget() {
    nodes = List.of();
    members = List.of();
    numbers = new int[0];
    counted = new BitSet(0);
  }
}
