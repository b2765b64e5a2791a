package dev.muster.worker.gang;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * What a client wants computed: stages, each by a gang of devices of one island, that get what
 * earlier stages gave.
 *
 * @param stages each after those it gets something from
 */
public record Program(String name, List<Stage> stages) {
  /**
   * One computation of several devices at once.
   *
   * @param name the stage's name, unique within the program
   * @param devices how many compute it together
   * @param inputs names of earlier stages
   */
  public record Stage(String name, String island, int devices, List<String> inputs) {
    /** Copies the inputs. */
    public Stage {
      inputs = List.copyOf(inputs);
      if (devices < 1) {
        throw new IllegalArgumentException(
            "a stage needs a device at least: stage=" + name + " devices=" + devices);
      }
    }

    /** With its inputs one by one. */
    public Stage(String name, String island, int devices, String... inputs) {
      this(name, island, devices, List.of(inputs));
    }
  }

  /** Checks the names of the stages. */
  public Program {
    stages = List.copyOf(stages);
    if (stages.isEmpty()) {
      throw new IllegalArgumentException("a program without stages: program=" + name);
    }
    var numbers = new HashMap<String, Integer>();
    for (var stage : stages) {
      for (var input : stage.inputs()) {
        if (!numbers.containsKey(input)) {
          throw new IllegalArgumentException(
              "stage %s of program %s gets something from %s, which is no stage before it: %s"
                  .formatted(stage.name(), name, input, numbers.keySet()));
        }
      }
      if (numbers.put(stage.name(), numbers.size()) != null) {
        throw new IllegalArgumentException(
            "two stages of one name: program=" + name + " stage=" + stage.name());
      }
    }
  }

  /** What each island has to know of it, by the island's name. */
  public Map<String, SubGraph> parts(ProgramId id) {
    var numbers = new HashMap<String, Integer>();
    stages.forEach(stage -> numbers.put(stage.name(), numbers.size()));
    var nodes = new TreeMap<String, List<SubGraph.Node>>();
    for (int number = 0; number < stages.size(); number++) {
      var stage = stages.get(number);
      var inputs = stage.inputs().stream().map(numbers::get).toList();
      var outside =
          inputs.stream().filter(i -> !stages.get(i).island().equals(stage.island())).toList();
      nodes
          .computeIfAbsent(stage.island(), island -> new ArrayList<>())
          .add(
              new SubGraph.Node(
                  number, stage.name(), stage.devices(), inputs, outside, receivers(stage)));
    }
    var parts = new TreeMap<String, SubGraph>();
    nodes.forEach((island, its) -> {
      var others = nodes.keySet().stream().filter(other -> !other.equals(island)).toList();
      parts.put(island, new SubGraph(id, name, its, others));
    });
    return parts;
  }

  /** Other islands that get something from a stage. */
  private List<String> receivers(Stage giver) {
    return stages.stream()
        .filter(stage -> stage.inputs().contains(giver.name()))
        .map(Stage::island)
        .filter(island -> !island.equals(giver.island()))
        .distinct()
        .toList();
  }
}
