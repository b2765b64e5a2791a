package dev.muster.state.model;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Removes the path elements that PyTorch's wrapper modules have added to the keys of one state
 * dict.
 */
final class Wrappers {
  /** Attributes of torch.compile, FSDP and activation checkpointing; they mean nothing else. */
  private static final Set<String> PRIVATE =
      Set.of("_orig_mod", "_fsdp_wrapped_module", "_fpw_module", "_checkpoint_wrapped_module");

  /** The attribute of DistributedDataParallel, which users' own modules have too. */
  private static final String MODULE = "module";

  /** The one buffer of {@code torch.optim.swa_utils.AveragedModel}. */
  private static final String AVERAGED = "n_averaged";

  /** Paths, without private attributes, of the wrappers that hold a {@code module}. */
  private final Set<List<String>> holders;

  private final List<String> notes = new ArrayList<>();

  Wrappers(StateDict dict) {
    var keys = dict.tensors.keySet().stream().map(Wrappers::path).toList();
    boolean recorded = dict.dataParallel != null;
    this.holders =
        (recorded ? dict.dataParallel.stream() : Stream.<String>empty())
            .map(Wrappers::path)
            .collect(Collectors.toCollection(HashSet::new));
    var root = List.<String>of();
    while (true) {
      var children = children(keys, root);
      if (children.equals(Set.of(MODULE, AVERAGED))) {
        notes.add("exported the module of an AveragedModel, without its counter " + AVERAGED);
      } else if (!children.equals(Set.of(MODULE)) || recorded && !holders.contains(root)) {
        break;
      } else if (!recorded) {
        notes.add("took the prefix \"module.\" of all keys for DistributedDataParallel's");
      }
      holders.add(root);
      root = Stream.concat(root.stream(), Stream.of(MODULE)).toList();
    }
    if (!recorded) {
      dict.tensors.keySet().stream()
          .map(this::plain)
          .filter(key -> path(key).contains(MODULE))
          .findFirst()
          .ifPresent(key ->
              notes.add(
                  "kept \"module\" in keys such as "
                      + key
                      + ": this checkpoint does not record whether a wrapper added it"));
    }
  }

  private static List<String> path(String key) {
    return Stream.of(key.split("\\.")).filter(n -> !n.isEmpty() && !PRIVATE.contains(n)).toList();
  }

  private static Set<String> children(List<List<String>> keys, List<String> parent) {
    return keys.stream()
        .filter(key -> key.size() > parent.size() && key.subList(0, parent.size()).equals(parent))
        .map(key -> key.get(parent.size()))
        .collect(Collectors.toSet());
  }

  /** The key in the unwrapped model; empty for a tensor of a wrapper itself. */
  String plain(String key) {
    var path = path(key);
    var plain = new ArrayList<String>();
    for (int i = 0; i < path.size(); i++) {
      boolean ofWrapper = holders.contains(path.subList(0, i));
      if (ofWrapper && path.get(i).equals(AVERAGED)) {
        return "";
      }
      if (!ofWrapper || !path.get(i).equals(MODULE) || i == path.size() - 1) {
        plain.add(path.get(i));
      }
    }
    return String.join(".", plain);
  }

  /** Returns remarks for the user on the decisions that were made from names alone. */
  List<String> notes() {
    return notes;
  }
}
