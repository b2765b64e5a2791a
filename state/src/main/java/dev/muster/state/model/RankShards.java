package dev.muster.state.model;

import dev.muster.state.model.Assembly.Part;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The models in the files {@code muster/shards-RANK.pt}, which a wrapped loop, or a framework under
 * FSDP, writes. See Python's {@code muster._frameworks.shards} and {@code shard_names}.
 */
final class RankShards {
  private final Assembly files;
  private final List<TorchFile> ranks;
  private final Pickle.Node first;
  private final Map<String, StateDict.Entry> made = new HashMap<>(); // by the saved name

  private RankShards(Assembly files, List<TorchFile> ranks) {
    this.files = files;
    this.ranks = ranks;
    this.first = ranks.getFirst().root();
  }

  /**
   * Returns the models by name; none if the checkpoint has no such files.
   *
   * @param isOfLoop each name begins with the number of one of the loop's models
   */
  static Map<String, StateDict> of(Assembly files, boolean isOfLoop) throws IOException {
    var ranks = files.open("muster/shards-[0-9]+\\.pt");
    if (ranks.isEmpty()) {
      return Map.of();
    }
    var shards = new RankShards(files, ranks);
    return isOfLoop ? shards.ofLoop() : Map.of(StateDicts.MODEL, shards.below(""));
  }

  private Map<String, StateDict> ofLoop() throws IOException {
    var stages = files.json("muster/training.json").path("models");
    var listed = stages.path(stages.size() - 1);
    var numbers =
        names().stream()
            .map(name -> Integer.valueOf(name.split("\\.")[0]))
            .distinct()
            .sorted()
            .toList();
    var found = new LinkedHashMap<String, StateDict>();
    for (int number : numbers) {
      var unnamed = StateDicts.MODEL + (numbers.size() > 1 ? number : ""); // by an earlier release
      var path = listed.path(number).path(0).asText(unnamed);
      var plain = path.replaceAll("^~+(\\w+\\(\\)\\.)?", "");
      var dict = below(number + ".");
      dict.isUntrained = !listed.path(number).path(2).asBoolean(true);
      found.put(found.containsKey(plain) ? path : plain, dict);
    }
    return found;
  }

  /** Returns the names of all parameters and buffers, with their aliases. */
  private Set<String> names() {
    var names = new TreeSet<>(buffers().keySet());
    Stream.of("writers", "aliases")
        .forEach(key ->
            Pickle.items(first.items.get(key)).keySet().forEach(name -> names.add("" + name)));
    ranks.forEach(rank ->
        Pickle.items(Pickle.at(rank.root(), "parameters"))
            .keySet()
            .forEach(name -> names.add("" + name)));
    return names;
  }

  private Map<String, Object> buffers() {
    var buffers = new HashMap<String, Object>();
    Pickle.items(first.items.get("buffers"))
        .forEach((key, value) -> {
          var parts =
              Pickle.elements(key).stream().map(String::valueOf).filter(part -> !part.isEmpty());
          buffers.put(parts.collect(Collectors.joining(".")), value);
        });
    return buffers;
  }

  private StateDict below(String prefix) throws IOException {
    return Assembly.module(dict -> {
      var buffers = buffers();
      for (var name : names().stream().filter(each -> each.startsWith(prefix)).toList()) {
        var saved = "" + Objects.requireNonNullElse(Pickle.at(first, "aliases", name), name);
        var entry =
            made.containsKey(saved)
                ? made.get(saved)
                : buffers.containsKey(saved) ? buffer(buffers.get(saved)) : parameter(saved);
        if (entry != null) {
          made.put(saved, entry);
          dict.tensors.put(name.substring(prefix.length()), entry);
        }
      }
      Pickle.items(first.items.get("extra")).keySet().stream()
          .map(layer -> (layer + "._extra_state").replaceFirst("^\\.", ""))
          .filter(name -> name.startsWith(prefix))
          .forEach(name -> dict.others.add(name.substring(prefix.length())));
      if (first.items.containsKey("wrappers")) {
        var paths = Pickle.elements(first.items.get("wrappers")).stream().map(path -> path + ".");
        dict.dataParallel =
            paths
                .filter(path -> path.startsWith(prefix))
                .map(path -> path.substring(prefix.length()))
                .collect(Collectors.toSet());
      }
      if (prefix.length() > 0
          && !Pickle.elements(
                  Pickle.at(
                      files.open("muster/rank-0\\.pt").getFirst().root(), "tensors", "chunks"))
              .isEmpty()) {
        throw new UnexportableException("Colossal-AI has saved its weights in flat chunks");
      }
    });
  }

  private StateDict.Entry buffer(Object value) throws IOException {
    return files.whole(ranks.getFirst().span(value));
  }

  /** Returns null for a parameter that no rank has saved, such as the frozen base of an adapter. */
  private StateDict.Entry parameter(String name) throws IOException {
    var holders =
        ranks.stream().filter(rank -> Pickle.at(rank.root(), "parameters", name) != null).toList();
    if (holders.isEmpty()) {
      return null;
    }
    if (!first.items.containsKey("places")) {
      return ofEarlierRelease(name, holders);
    }
    var placed =
        holders.stream()
            .filter(rank -> Pickle.items(Pickle.at(rank.root(), "places")).containsKey(name))
            .toList();
    if (placed.isEmpty()) {
      return replicated(name, holders);
    }
    var parts = new ArrayList<Part>();
    List<Long> shape = null;
    for (var rank : placed) {
      var place = Pickle.elements(Pickle.at(rank.root(), "places", name));
      if (place.isEmpty()) {
        throw new UnexportableException("Muster does not know the sharding of " + name);
      }
      shape = Pickle.numbers(place.get(0));
      parts.add(new Part(Pickle.numbers(place.get(1)), weights(rank, name)));
    }
    return files.joined(shape, parts);
  }

  /**
   * The ranks of a script that shards a plain tensor by hand have other shapes, or other values.
   */
  private StateDict.Entry replicated(String name, List<TorchFile> holders) throws IOException {
    var span = weights(holders.getFirst(), name);
    if (holders.size() > 1 && !weights(holders.getLast(), name).shape().equals(span.shape())) {
      throw new UnexportableException("the ranks have different shapes of " + name);
    }
    return files.whole(span);
  }

  /**
   * An earlier release's file describes only the optimizer's shards, which are cut like their
   * parameters.
   */
  private StateDict.Entry ofEarlierRelease(String name, List<TorchFile> holders)
      throws IOException {
    var layout = layoutOf(Pickle.at(holders.getFirst().root(), "parameters", name));
    if (layout.isEmpty()) {
      boolean isSharded =
          Pickle.items(first.items.get("parameters")).values().stream()
              .anyMatch(each -> !layoutOf(each).isEmpty());
      if (isSharded || name.contains("_fsdp_wrapped_module")) {
        throw unplaced(name);
      }
      return replicated(name, holders);
    }
    var placements = Pickle.elements(layout.get(1));
    var shape = Pickle.numbers(layout.get(2));
    var parts = new ArrayList<Part>();
    long rows = 0;
    for (var rank : holders) {
      var span = weights(rank, name);
      if (placements.size() != 1
          || !span.shape().subList(1, shape.size()).equals(shape.subList(1, shape.size()))) {
        throw unplaced(name);
      }
      var offset = new ArrayList<>(Collections.nCopies(shape.size(), 0L));
      offset.set(0, rows);
      parts.add(new Part(offset, span));
      rows += span.shape().getFirst();
    }
    return files.joined(shape, parts);
  }

  private static UnexportableException unplaced(String name) {
    return new UnexportableException(
        ("an earlier release has not recorded where the shards of %s belong; resume the"
                + " run, and export its next checkpoint")
            .formatted(name));
  }

  /** Returns the mesh, the placements, the shape and the strides of a parameter's sharded state. */
  private static List<Object> layoutOf(Object parameter) {
    return Pickle.items(Pickle.at(parameter, "states")).values().stream()
        .flatMap(state -> Pickle.items(state).values().stream())
        .map(Pickle::elements)
        .filter(stored -> stored.size() == 4 && stored.get(3) != null)
        .map(stored -> Pickle.elements(stored.get(3)))
        .findFirst()
        .orElse(List.of());
  }

  private static TorchFile.Span weights(TorchFile rank, String name) throws IOException {
    return rank.span(Pickle.at(rank.root(), "parameters", name, "weights"));
  }
}
