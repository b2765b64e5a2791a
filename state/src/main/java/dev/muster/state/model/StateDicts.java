package dev.muster.state.model;

import dev.muster.state.model.Pickle.Node;
import dev.muster.state.storage.Box;
import dev.muster.state.storage.CheckpointReader;
import dev.muster.state.storage.Manifest;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.ValueLayout;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * Finds the state dicts in a checkpoint. A script's checkpoint describes its structure in a pickle
 * (python/muster/_tensors/skeleton.py); a Java trainer's checkpoint has only the names of its
 * tensors.
 */
final class StateDicts {
  /** The default model's name, which also stands for a Java trainer's tensors without a prefix. */
  static final String MODEL = "model";

  private static final String SKELETON = "muster\\.rest(\\.\\d+)?";
  private static final String TENSOR = "muster.skeleton.Place";
  private static final String DATA_PARALLEL = "muster.data_parallel"; // see wrappers.py

  /** Positions in datasets, and the error feedback of gradient compression. */
  private static final String NOT_PARAMETERS = "muster\\..*|compress\\.(ranks|means)";

  private final SortedMap<String, StateDict> found = new TreeMap<>();
  private final Set<Node> ancestors = new HashSet<>();

  private StateDicts() {}

  /**
   * Returns the dicts by name; a dict that is nested in another object is named by its path, {@code
   * ema/shadow}.
   */
  static SortedMap<String, StateDict> of(CheckpointReader checkpoint) throws IOException {
    var dicts = new StateDicts();
    var tensors = checkpoint.tensors();
    var skeletons = tensors.stream().filter(tensor -> tensor.name().matches(SKELETON)).toList();
    for (var skeleton : skeletons) {
      dicts.visitChildren("", Pickle.parse(bytes(checkpoint, skeleton)));
    }
    if (skeletons.isEmpty()) {
      boolean prefixed = tensors.stream().anyMatch(t -> t.name().startsWith(MODEL + "/"));
      tensors.forEach(tensor -> dicts.addByName(tensor, prefixed));
    }
    return dicts.found;
  }

  private static byte[] bytes(CheckpointReader checkpoint, Manifest.Tensor tensor)
      throws IOException {
    var whole = Box.whole(tensor.shape());
    try (var arena = Arena.ofConfined()) {
      var memory = arena.allocate(whole.elements());
      checkpoint.read(tensor.name(), whole, memory);
      return memory.toArray(ValueLayout.JAVA_BYTE);
    }
  }

  private void addByName(Manifest.Tensor tensor, boolean modelIsPrefixed) {
    var name = tensor.name();
    int slash = name.indexOf('/');
    if (!name.matches(NOT_PARAMETERS) && (slash > 0 || !modelIsPrefixed)) {
      var dict = dict(slash > 0 ? name.substring(0, slash) : MODEL);
      dict.dataParallel = Set.of();
      dict.tensors.put(name.substring(slash + 1), new StateDict.Entry(name, tensor.shape(), ""));
    }
  }

  private StateDict dict(String name) {
    return found.computeIfAbsent(name, any -> new StateDict());
  }

  private void visitChildren(String prefix, Object value) {
    if (value instanceof Node node) {
      node.items.forEach((key, item) -> visit(prefix + key, item));
    }
    var elements = Pickle.elements(value);
    for (int i = 0; i < elements.size(); i++) {
      visit(prefix + i, elements.get(i));
    }
  }

  private void visit(String name, Object value) {
    if (value instanceof Object[] && !name.startsWith("muster.")) {
      visitChildren(name + "/", value);
    }
    if (!(value instanceof Node node) || name.startsWith("muster.") || !ancestors.add(node)) {
      return;
    }
    boolean optimizer = node.items.containsKey("param_groups");
    if (!optimizer && node.items.values().stream().anyMatch(StateDicts::isTensor)) {
      add(dict(name), node);
    }
    if (!optimizer && !node.attributes.containsKey("_metadata")) {
      visitChildren(name + "/", node);
    }
    ancestors.remove(node);
  }

  private static boolean isTensor(Object value) {
    return value instanceof Node node && node.type.equals(TENSOR);
  }

  private static void add(StateDict dict, Node node) {
    node.items.forEach((key, value) -> {
      if (isTensor(value)) {
        dict.tensors.put("" + key, entry(((Node) value).attributes));
      } else {
        dict.others.add("" + key);
      }
    });
    if (node.attributes.get("_metadata") instanceof Node metadata) {
      dict.module = true;
      if (metadata.items.get(DATA_PARALLEL) instanceof Node paths) {
        dict.dataParallel = dict.dataParallel == null ? new HashSet<>() : dict.dataParallel;
        paths.items.keySet().forEach(path -> dict.dataParallel.add(path.toString()));
      }
    }
  }

  private static StateDict.Entry entry(Map<Object, Object> place) {
    var sides = Pickle.elements(place.get("shape"));
    return new StateDict.Entry(
        (String) place.get("name"),
        sides.stream().map(side -> ((Number) side).longValue()).toList(),
        ((Node) place.get("dtype")).type);
  }
}
