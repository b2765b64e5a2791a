package dev.muster.state.model;

import dev.muster.state.model.Assembly.Part;
import dev.muster.state.model.TorchFile.Span;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * The models in the files {@code rank-RANK.pt} of Megatron and torchtitan. See Python's {@code
 * muster._frameworks.pieces}. A tensor's key is a text there, or a tuple that is a path.
 */
final class RankPieces {
  private final Assembly files;
  private final List<TorchFile> ranks;
  private final Map<List<Object>, List<Piece>> pieces = new HashMap<>(); // by key

  private record Piece(
      TorchFile file, Object bytes, Object type, List<Long> offset, List<Long> shape) {}

  private RankPieces(Assembly files, List<TorchFile> ranks) {
    this.files = files;
    this.ranks = ranks;
    for (var rank : ranks) {
      var types = new HashMap<List<Object>, Object>();
      Pickle.items(Pickle.at(rank.root(), "types"))
          .forEach((box, type) -> types.put(keyOf(Pickle.elements(box).getFirst()), type));
      Pickle.items(Pickle.at(rank.root(), "bytes"))
          .forEach((tuple, bytes) -> {
            var box = Pickle.elements(tuple);
            var key = keyOf(box.getFirst());
            var piece =
                new Piece(
                    rank,
                    bytes,
                    types.get(key),
                    Pickle.numbers(box.get(1)),
                    Pickle.numbers(box.get(2)));
            pieces.computeIfAbsent(key, _ -> new ArrayList<>()).add(piece);
          });
    }
  }

  private static List<Object> keyOf(Object name) {
    return name instanceof Object[] ? Pickle.elements(name) : List.of(name);
  }

  /** Returns the models by name; none if the checkpoint has no such files. */
  static Map<String, StateDict> of(Assembly files) throws IOException {
    var ranks = files.open("rank-[0-9]+\\.pt");
    if (ranks.isEmpty() || Pickle.at(ranks.getFirst().root(), "place") == null) {
      return Map.of();
    }
    var found = new RankPieces(files, ranks);
    boolean isTitan = Pickle.at(ranks.getFirst().root(), "rest", "states") != null;
    return isTitan
        ? found.ofTitan()
        : Map.of(StateDicts.MODEL, Assembly.module(found::fillFromMegatron));
  }

  /**
   * Megatron stacks the layers and the experts along leading axes, which each name selects from.
   */
  private void fillFromMegatron(StateDict dict) throws IOException {
    dict.dataParallel = Set.of();
    for (var rank : ranks) {
      var names = Pickle.at(rank.root(), "rest", "names");
      if (names == null) {
        throw new UnexportableException(
            "an earlier release has not recorded its tensors' names; resume the run, and export its"
                + " next checkpoint");
      }
      for (var name : Pickle.items(names).entrySet()) {
        if (!dict.tensors.containsKey("" + name.getKey())) {
          var place = Pickle.elements(name.getValue());
          dict.tensors.put(
              "" + name.getKey(), joined(List.of(place.get(0)), Pickle.numbers(place.get(1))));
        }
      }
    }
  }

  private Map<String, StateDict> ofTitan() throws IOException {
    var model = Assembly.module(dict -> fillFromTitan(dict, "^[0-9]+\\.", "model", "tensors"));
    var average = Assembly.module(dict -> fillFromTitan(dict, "^state\\.|\\.ema_params$", "ema"));
    average.isUntrained = true;
    return Map.of(StateDicts.MODEL, model, "ema", average);
  }

  /**
   * A rank's other state has the tensors that are not sharded, and null for each sharded tensor.
   *
   * @param added matches the text that the container of the stages has added to the names
   */
  private void fillFromTitan(StateDict dict, String added, String... path) throws IOException {
    dict.dataParallel = Set.of();
    for (var rank : ranks) {
      for (var item :
          Pickle.items(Pickle.at(Pickle.at(rank.root(), "rest", "states"), path)).entrySet()) {
        var name = ("" + item.getKey()).replaceAll(added, "");
        var key =
            Stream.concat(Stream.<Object>of((Object[]) path), Stream.of(item.getKey())).toList();
        if (!dict.tensors.containsKey(name)
            && (pieces.containsKey(key) || TorchFile.isTensor(item.getValue()))) {
          dict.tensors.put(
              name,
              pieces.containsKey(key)
                  ? joined(key, List.of())
                  : files.whole(rank.span(item.getValue())));
        }
      }
    }
  }

  /** Returns the tensor of a key at these indices of its leading axes. */
  private StateDict.Entry joined(List<Object> key, List<Long> leading) throws IOException {
    var parts = new ArrayList<Part>();
    int axes = leading.size();
    for (var piece : pieces.getOrDefault(key, List.of())) {
      if (piece.offset.subList(0, axes).equals(leading)) {
        var bytes = piece.file.span(piece.bytes);
        var shape = piece.shape.subList(axes, piece.shape.size());
        var span =
            new Span(bytes.file(), bytes.offset(), TorchTypes.of(piece.type), shape, List.of());
        if (span.elements() * span.type().sizeBytes() != bytes.elements()) {
          throw new UnexportableException("it has a quantized tensor: " + key.getLast());
        }
        parts.add(new Part(piece.offset.subList(axes, piece.offset.size()), span));
      }
    }
    if (parts.isEmpty()) {
      throw new UnexportableException("no rank has saved " + key.getLast());
    }
    var shape =
        IntStream.range(0, parts.getFirst().offset().size())
            .mapToObj(axis ->
                parts.stream().mapToLong(part -> part.box().side(axis).to()).max().orElseThrow())
            .toList();
    return files.joined(shape, parts);
  }
}
