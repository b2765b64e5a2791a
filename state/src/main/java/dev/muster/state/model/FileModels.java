package dev.muster.state.model;

import dev.muster.state.storage.CheckpointReader;
import java.io.IOException;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;

/** Finds the models in a checkpoint that consists of a framework's files. */
final class FileModels {
  private static final String OF_TRAINER = "pytorch_model\\.bin";
  private static final String OF_LIGHTNING = "last\\.ckpt";

  private FileModels() {}

  /** By name; the one that the framework trains is {@link StateDicts#MODEL}. */
  static SortedMap<String, StateDict> of(CheckpointReader checkpoint) throws IOException {
    var files = new Assembly(checkpoint);
    var found = new TreeMap<String, StateDict>();
    try {
      for (var record : files.open("muster/rank-0\\.pt")) {
        for (var model : Pickle.items(Pickle.at(record.root(), "objects", "models")).entrySet()) {
          found.put("" + model.getKey(), whole(files, record, model.getValue()));
        }
      }
      for (var file : files.open(OF_LIGHTNING)) {
        addNested(found, "", files, file, Pickle.at(file.root(), "callbacks"));
        addNested(
            found,
            "current_model_state",
            files,
            file,
            Pickle.at(file.root(), "current_model_state"));
        found.put(StateDicts.MODEL, whole(files, file, Pickle.at(file.root(), "state_dict")));
      }
      for (var file : files.open(OF_TRAINER)) {
        found.put(StateDicts.MODEL, whole(files, file, file.root()));
      }
      found.putAll(
          RankShards.of(files, files.paths("trainer_state\\.json|" + OF_LIGHTNING).isEmpty()));
      found.putAll(RankPieces.of(files));
      ZeroFiles.of(files).ifPresent(dict -> found.put(StateDicts.MODEL, dict));
    } catch (RuntimeException malformed) {
      throw new IOException(
          "the framework's files have an unknown structure: " + malformed, malformed);
    }
    found.values().removeIf(each -> each.tensors.isEmpty() && each.obstacle == null);
    return found;
  }

  private static StateDict whole(Assembly files, TorchFile file, Object state) throws IOException {
    return Assembly.module(dict -> files.add(dict, "", file, state));
  }

  /** A callback may keep a moving average anywhere in its state. */
  private static void addNested(
      Map<String, StateDict> found, String name, Assembly files, TorchFile file, Object value)
      throws IOException {
    var items = Pickle.items(value);
    if (!items.isEmpty()
        && items.values().stream().allMatch(TorchFile::isTensor)
        && !name.startsWith("ModelCheckpoint")) {
      found.put(name, whole(files, file, value));
    } else if (name.chars().filter(letter -> letter == '/').count() < 2) {
      for (var item : items.entrySet()) {
        addNested(
            found,
            (name.isEmpty() ? "" : name + "/") + item.getKey(),
            files,
            file,
            item.getValue());
      }
    }
  }
}
