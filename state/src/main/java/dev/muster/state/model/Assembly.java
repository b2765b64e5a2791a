package dev.muster.state.model;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.MissingNode;
import dev.muster.state.model.TorchFile.Span;
import dev.muster.state.storage.Box;
import dev.muster.state.storage.CheckpointReader;
import dev.muster.state.storage.Manifest;
import dev.muster.state.storage.SavedFiles;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.regex.Pattern;
import java.util.stream.IntStream;

/**
 * Makes the tensors within a framework's files known to the checkpoint's reader, as whole tensors.
 */
final class Assembly {
  private final CheckpointReader checkpoint;
  private final SortedMap<String, String> files;
  private final Map<String, TorchFile> opened = new HashMap<>();
  private int count;

  /**
   * One rank's part of a tensor.
   *
   * @param offset of its first element within the whole tensor
   */
  record Part(List<Long> offset, Span span) {
    Box box() {
      var shape = span.shape();
      return new Box(
          IntStream.range(0, shape.size())
              .mapToObj(at -> new Box.Side(offset.get(at), offset.get(at) + shape.get(at)))
              .toList());
    }
  }

  Assembly(CheckpointReader checkpoint) throws IOException {
    this.checkpoint = checkpoint;
    this.files = new SavedFiles(checkpoint).tensors();
  }

  /** Returns the paths that match, in the order of the numbers in them. */
  List<String> paths(String pattern) {
    var byNumber = Comparator.comparingInt(String::length).thenComparing(Comparator.naturalOrder());
    return files.keySet().stream()
        .filter(Pattern.compile(pattern).asMatchPredicate())
        .sorted(byNumber)
        .toList();
  }

  /** Returns the files of {@code torch.save} at these paths. */
  List<TorchFile> open(String pattern) throws IOException {
    var found = new ArrayList<TorchFile>();
    for (var path : paths(pattern)) {
      if (!opened.containsKey(path)) {
        opened.put(path, new TorchFile(checkpoint, files.get(path)));
      }
      found.add(opened.get(path));
    }
    return found;
  }

  /** Returns the content of a small JSON file, or a missing node if there is no such file. */
  JsonNode json(String path) throws IOException {
    if (!files.containsKey(path)) {
      return MissingNode.getInstance();
    }
    var piece = checkpoint.locate(files.get(path));
    return new ObjectMapper()
        .readTree(
            checkpoint.bytes(piece, 0, Math.toIntExact(piece.tensor().box().elements()), true));
  }

  /** Returns the entry of a tensor that one file has whole. */
  StateDict.Entry whole(Span span) {
    var name = "muster.assembled." + count++;
    var vector = List.of(span.extent());
    checkpoint.define(
        new CheckpointReader.Piece(
            span.file(),
            new Manifest.Tensor(name, span.type(), vector, Box.whole(vector), span.offset())));
    return new StateDict.Entry(name, span.shape(), "", span.strides());
  }

  /**
   * Returns the entry of a tensor that consists of boxes, or of ranges of its flattened elements.
   * Replicas may have the same part.
   */
  StateDict.Entry joined(List<Long> shape, List<Part> parts) throws UnexportableException {
    long elements = Box.whole(shape).elements();
    var full = parts.stream().filter(part -> part.span.elements() == elements).findFirst();
    if (full.isPresent() && full.get().span.shape().equals(shape)) {
      return whole(full.get().span);
    }
    var filled = parts.stream().filter(part -> part.span.elements() > 0).toList();
    var stored =
        filled.stream().allMatch(part -> part.offset.size() == 1) ? List.of(elements) : shape;
    var boxes = filled.stream().map(Part::box).distinct().toList();
    if (filled.isEmpty()
        || filled.stream().anyMatch(part -> !part.span.strides().isEmpty())
        || !boxes.stream().allMatch(Box.whole(stored)::contains)
        || boxes.stream().mapToLong(Box::elements).sum() != elements) {
      throw new UnexportableException(
          "the ranks' parts of a tensor do not make up its shape " + shape);
    }
    var name = "muster.assembled." + count++;
    for (var part : filled) {
      checkpoint.define(
          new CheckpointReader.Piece(
              part.span.file(),
              new Manifest.Tensor(name, part.span.type(), stored, part.box(), part.span.offset())));
    }
    return new StateDict.Entry(name, shape, "");
  }

  /** Fills a dict. */
  interface Filler {
    void fill(StateDict dict) throws IOException;
  }

  /** Returns the dict of a module, which has an obstacle if the filler has met one. */
  static StateDict module(Filler filler) throws IOException {
    var dict = new StateDict();
    dict.module = true;
    try {
      filler.fill(dict);
    } catch (UnexportableException e) {
      dict.obstacle = e.getMessage();
    }
    return dict;
  }

  /** Adds the entries of a pickled state dict whose tensors are whole. */
  void add(StateDict dict, String prefix, TorchFile file, Object state) throws IOException {
    for (var item : Pickle.items(state).entrySet()) {
      if (TorchFile.isTensor(item.getValue())) {
        dict.tensors.put(prefix + item.getKey(), whole(file.span(item.getValue())));
      } else {
        dict.others.add(prefix + item.getKey());
      }
    }
  }
}
