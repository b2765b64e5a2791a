package dev.muster.state.model;

import dev.muster.state.model.Assembly.Part;
import dev.muster.state.model.TorchFile.Span;
import dev.muster.state.storage.Box;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;

/** The model in a checkpoint of DeepSpeed's engine, as its {@code zero_to_fp32.py} reads it. */
final class ZeroFiles {
  private static final String MODULE = ".*/mp_rank_00_model_states\\.pt";
  private static final String LAYER = ".*/layer_([0-9]+)-model(?:_00-model)?_states\\.pt";
  private static final String OF_STAGE_3 = ".*/zero_pp_rank_[0-9]+_mp_rank_00_model_states\\.pt";
  private static final String PARTITIONS = ".*zero_pp_rank_[0-9]+_mp_rank_00_optim_states\\.pt";
  private static final String SPLIT = ".*(-model_01-model|/expert_|_expert_)[^/]*";

  private ZeroFiles() {}

  /** Returns nothing if the checkpoint has no such files. */
  static Optional<StateDict> of(Assembly files) throws IOException {
    return files.paths(MODULE + "|" + OF_STAGE_3).isEmpty()
        ? Optional.empty()
        : Optional.of(Assembly.module(dict -> fill(dict, files)));
  }

  private static void fill(StateDict dict, Assembly files) throws IOException {
    dict.dataParallel = Set.of();
    var layers = files.paths(LAYER);
    boolean hasSlices =
        layers.isEmpty() && !files.paths(".*mp_rank_01_model_states\\.pt").isEmpty();
    if (hasSlices || !files.paths(SPLIT).isEmpty()) {
      throw new UnexportableException(
          "DeepSpeed's files do not say how tensor or expert parallelism has divided it");
    }
    for (var path : layers) {
      var file = files.open(Pattern.quote(path)).getFirst();
      files.add(dict, Integer.parseInt(path.replaceFirst(LAYER, "$1")) + ".", file, file.root());
    }
    var ranks = files.open(OF_STAGE_3);
    if (!ranks.isEmpty()) {
      fillFromPartitions(dict, files, ranks);
    } else if (layers.isEmpty()) {
      var file = files.open(MODULE).getFirst();
      files.add(dict, "", file, Pickle.at(file.root(), "module"));
    }
  }

  /**
   * Each rank has an equal range of each parameter, padded at the end. Trained parameters are in
   * fp32.
   */
  private static void fillFromPartitions(StateDict dict, Assembly files, List<TorchFile> ranks)
      throws IOException {
    var first = ranks.getFirst();
    var groups = new ArrayList<List<Span>>(); // by rank
    for (var rank : files.open(PARTITIONS)) {
      groups.add(new ArrayList<>());
      for (var group :
          Pickle.elements(Pickle.at(rank.root(), "optimizer_state_dict", "fp32_flat_groups"))) {
        groups.getLast().add(rank.span(group));
      }
    }
    long taken = 0;
    for (var shapes : Pickle.elements(Pickle.at(first.root(), "param_shapes"))) {
      for (var item : Pickle.items(shapes).entrySet()) {
        var shape = Pickle.numbers(item.getValue());
        long each = Math.ceilDiv(Box.whole(shape).elements(), ranks.size());
        var ranges = new ArrayList<Span>();
        for (var ofRank : groups) {
          ranges.add(within(ofRank, taken, each));
        }
        dict.tensors.put("" + item.getKey(), joined(files, shape, ranges));
        taken += each;
      }
    }
    for (var item : Pickle.items(Pickle.at(first.root(), "frozen_param_shapes")).entrySet()) {
      var ranges = new ArrayList<Span>();
      for (var rank : ranks) {
        ranges.add(rank.span(Pickle.at(rank.root(), "frozen_param_fragments", "" + item.getKey())));
      }
      dict.tensors.put("" + item.getKey(), joined(files, Pickle.numbers(item.getValue()), ranges));
    }
    for (var name : Pickle.elements(Pickle.at(first.root(), "buffer_names"))) {
      dict.tensors.put(
          "" + name, files.whole(first.span(Pickle.at(first.root(), "module", "" + name))));
    }
    Pickle.items(Pickle.at(first.root(), "shared_params"))
        .forEach((alias, name) ->
            Optional.ofNullable(dict.tensors.get("" + name))
                .ifPresent(entry -> dict.tensors.put("" + alias, entry)));
  }

  /** Returns a range of the concatenation of a rank's groups; no parameter spans two of them. */
  private static Span within(List<Span> groups, long first, long count)
      throws UnexportableException {
    long offset = first;
    for (var group : groups) {
      if (offset + count <= group.elements() && offset >= 0) {
        return group.slice(offset, count);
      }
      offset -= group.elements();
    }
    throw new UnexportableException(
        "DeepSpeed's partitions do not have the sizes of its parameters");
  }

  private static StateDict.Entry joined(Assembly files, List<Long> shape, List<Span> ranges)
      throws UnexportableException {
    long elements = Box.whole(shape).elements();
    var parts = new ArrayList<Part>();
    long offset = 0;
    for (var range : ranges) {
      long count = Math.min(range.elements(), elements - offset);
      parts.add(new Part(List.of(offset), range.slice(0, count)));
      offset += count;
    }
    return files.joined(shape, parts);
  }
}
