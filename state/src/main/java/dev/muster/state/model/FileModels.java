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

  /**
   * Returns the models by name; the model that the framework trains is {@link StateDicts#MODEL}.
   */
  static SortedMap<String, StateDict> of(CheckpointReader checkpoint) throws IOException {
    var files = new Assembly(checkpoint);
    var models = new TreeMap<String, StateDict>();
    try {
      for (var record : files.open("muster/rank-0\\.pt")) {
        for (var model : Pickle.items(Pickle.at(record.root(), "objects", "models")).entrySet()) {
          models.put("" + model.getKey(), whole(files, record, model.getValue()));
        }
      }
      for (var file : files.open(OF_LIGHTNING)) {
        addNested(models, "", files, file, Pickle.at(file.root(), "callbacks"));
        addNested(
            models,
            "current_model_state",
            files,
            file,
            Pickle.at(file.root(), "current_model_state"));
        models.put(StateDicts.MODEL, whole(files, file, Pickle.at(file.root(), "state_dict")));
      }
      for (var file : files.open(OF_TRAINER)) {
        models.put(StateDicts.MODEL, whole(files, file, file.root()));
      }
      models.putAll(
          RankShards.of(files, files.paths("trainer_state\\.json|" + OF_LIGHTNING).isEmpty()));
      models.putAll(RankPieces.of(files));
      ZeroFiles.of(files).ifPresent(dict -> models.put(StateDicts.MODEL, dict));
    } catch (RuntimeException malformed) {
      throw new IOException(
          "the framework's files have an unknown structure: " + malformed, malformed);
    }
    models.values().removeIf(each -> each.tensors.isEmpty() && each.obstacle == null);
    return models;
  }

  private static StateDict whole(Assembly files, TorchFile file, Object state) throws IOException {
    return Assembly.module(dict -> files.add(dict, "", file, state));
  }

  /** A callback may keep a moving average anywhere in its state. */
  private static void addNested(
      Map<String, StateDict> models, String name, Assembly files, TorchFile file, Object value)
      throws IOException {
    var items = Pickle.items(value);
    if (!items.isEmpty()
        && items.values().stream().allMatch(TorchFile::isTensor)
        && !name.startsWith("ModelCheckpoint")) {
      models.put(name, whole(files, file, value));
    } else if (name.chars().filter(letter -> letter == '/').count() < 2) {
      for (var item : items.entrySet()) {
        addNested(
            models,
            (name.isEmpty() ? "" : name + "/") + item.getKey(),
            files,
            file,
            item.getValue());
      }
    }
  }
}
