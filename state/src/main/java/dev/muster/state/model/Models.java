package dev.muster.state.model;

import dev.muster.state.storage.Box;
import dev.muster.state.storage.CheckpointReader;
import dev.muster.state.storage.ElementType;
import dev.muster.state.storage.Export;
import dev.muster.state.storage.Manifest;
import dev.muster.state.storage.SavedFiles;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Collectors;

/** The models of one checkpoint, from which an export selects. */
public final class Models {
  private final SortedMap<String, StateDict> dicts;
  private final Map<String, Manifest.Tensor> stored = new HashMap<>();

  private Models(CheckpointReader checkpoint) throws IOException {
    this.dicts =
        SavedFiles.areIn(checkpoint) ? FileModels.of(checkpoint) : StateDicts.of(checkpoint);
    checkpoint.tensors().forEach(tensor -> stored.put(tensor.name(), tensor));
  }

  /**
   * The tensors of a model under the keys that {@code load_state_dict} expects.
   *
   * @param notes remarks on the tensors for the user
   */
  public record Selection(List<Export.Tensor> tensors, List<String> notes) {}

  /** Reads the structure of the checkpoint, and none of its weights. */
  public static Models of(CheckpointReader checkpoint) throws IOException {
    return new Models(checkpoint);
  }

  /**
   * The names of the checkpoint's modules; if it records none, the names of all its dicts of
   * tensors.
   */
  public List<String> names() {
    var modules = dicts.keySet().stream().filter(name -> dicts.get(name).module).toList();
    return modules.isEmpty() ? List.copyOf(dicts.keySet()) : modules;
  }

  /**
   * The name of the object called "model", or else of the only trained model.
   *
   * @throws IOException there is none, or there are several
   */
  public String defaultName() throws IOException {
    if (dicts.containsKey(StateDicts.MODEL)) {
      return StateDicts.MODEL;
    }
    if (dicts.isEmpty()) {
      throw new IOException("the checkpoint holds no model");
    }
    var trained = names().stream().filter(name -> !dicts.get(name).isUntrained).toList();
    var candidates = trained.isEmpty() ? names() : trained;
    if (candidates.stream().map(this::storedTensors).distinct().count() > 1) {
      throw new IOException("the checkpoint holds several models" + choices());
    }
    return candidates.getFirst();
  }

  /** A loop may have a variable for its model, and another for the wrapper around that model. */
  private Set<String> storedTensors(String name) {
    return dicts.get(name).tensors.values().stream()
        .map(StateDict.Entry::stored)
        .collect(Collectors.toSet());
  }

  private String choices() {
    return "; choose with --model NAME: " + String.join(", ", dicts.keySet());
  }

  /**
   * Selects one model, or merges several, such as the stages of a pipeline.
   *
   * @param names each the name of a model, optionally followed by the path of a submodule: {@code
   *     ema.module}
   * @throws IOException a name is unknown, keys collide, or safetensors cannot hold a tensor
   */
  public Selection select(List<String> names) throws IOException {
    var tensors = new TreeMap<String, Export.Tensor>();
    var notes = new ArrayList<String>();
    for (var name : names) {
      var selected = select(name, notes);
      if (selected.isEmpty()) {
        throw new IOException("no model is named " + name + (dicts.isEmpty() ? "" : choices()));
      }
      for (var tensor : selected) {
        var other = tensors.put(tensor.name(), tensor);
        if (other != null && !other.equals(tensor)) {
          throw new IOException(
              "%s and %s would both be named %s; export them one at a time"
                  .formatted(other.stored(), tensor.stored(), tensor.name()));
        }
      }
    }
    return new Selection(List.copyOf(tensors.values()), notes);
  }

  private List<Export.Tensor> select(String name, List<String> notes) throws IOException {
    var owner =
        dicts.keySet().stream()
            .filter(dict -> (name + ".").startsWith(dict + "."))
            .max(Comparator.comparing(String::length));
    if (owner.isEmpty()) {
      return List.of();
    }
    var dict = dicts.get(owner.get());
    if (dict.obstacle != null) {
      throw new IOException(
          "Muster cannot export %s, because %s".formatted(owner.get(), dict.obstacle));
    }
    var prefix = (name + ".").substring(owner.get().length() + 1);
    var wrappers = new Wrappers(dict);
    notes.addAll(wrappers.notes());
    var tensors = new ArrayList<Export.Tensor>();
    for (var entry : dict.tensors.entrySet()) {
      var key = wrappers.plain(entry.getKey());
      if (key.startsWith(prefix) && !key.isEmpty()) {
        tensors.add(tensor(key.substring(prefix.length()), entry.getValue()));
      }
    }
    var others = dict.others.stream().map(wrappers::plain).filter(k -> k.startsWith(prefix));
    others.forEach(key ->
        notes.add(
            "left out "
                + key.substring(prefix.length())
                + ": safetensors holds only dense tensors, so load_state_dict needs strict=False"));
    if (!tensors.isEmpty() && tensors.stream().allMatch(t -> t.name().startsWith("module."))) {
      notes.add("all keys begin with \"module.\"; --model " + name + ".module exports without it");
    }
    return tensors;
  }

  private Export.Tensor tensor(String key, StateDict.Entry entry) throws IOException {
    var found = stored.get(entry.stored());
    if (found == null) {
      throw new IOException("the checkpoint lacks the tensor " + entry.stored());
    }
    if (key.endsWith("_flat_param")) {
      throw new IOException(
          entry.stored() + " is a flat parameter of FSDP; save a full or sharded state dict");
    }
    boolean asBytes = found.dtype() == ElementType.U8 && !entry.dtype().matches("|torch\\.uint8");
    boolean hasOtherSize =
        Box.whole(found.shape()).elements() != Box.whole(entry.shape()).elements();
    if (asBytes || hasOtherSize && entry.strides().isEmpty()) {
      throw new IOException(
          "safetensors has no type for " + entry.dtype() + ", which " + entry.stored() + " has");
    }
    return new Export.Tensor(key, entry.stored(), entry.shape(), entry.strides());
  }
}
