package dev.muster.state.storage;

import com.fasterxml.jackson.annotation.JsonAnySetter;
import com.fasterxml.jackson.annotation.JsonProperty;
import com.fasterxml.jackson.core.JsonProcessingException;
import dev.muster.protocol.StrictJson;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * Reads the JSON of one safetensors header. Strict: no unknown field, no field twice or missing, no
 * conversion between types, nothing but blanks after the object. Jackson fills an instance.
 */
final class SafetensorsParser {
  private record Entry(
      ElementType dtype, List<Long> shape, @JsonProperty("data_offsets") List<Long> offsets) {}

  private final List<SafetensorsHeader.Placed> tensors = new ArrayList<>();

  @JsonProperty(SafetensorsJson.METADATA)
  private SortedMap<String, String> metadata = new TreeMap<>();

  private SafetensorsParser() {}

  /**
   * @param file its name, for messages
   */
  static SafetensorsHeader parse(String file, byte[] json) throws DamagedCheckpointException {
    var damaged = "not a safetensors header: file=" + file + " ";
    SafetensorsParser header;
    try {
      header = SafetensorsJson.JSON.readValue(json, SafetensorsParser.class);
    } catch (JsonProcessingException e) {
      throw new DamagedCheckpointException(damaged + StrictJson.problem(e), e);
    } catch (IOException e) { // among them: not UTF-8
      throw new DamagedCheckpointException(damaged + "reason=" + e.getMessage(), e);
    }
    if (header == null || header.metadata == null) {
      throw new DamagedCheckpointException(damaged + "reason=expected an object", null);
    }
    header.tensors.sort(
        Comparator.comparingLong(SafetensorsHeader.Placed::offset)
            .thenComparingLong(SafetensorsHeader.Placed::end));
    return new SafetensorsHeader(
        header.tensors, header.metadata, SafetensorsJson.LENGTH_BYTES + (long) json.length);
  }

  @JsonAnySetter
  private void add(String name, Entry entry) {
    require(
        entry != null
            && entry.dtype != null
            && entry.shape != null
            && entry.offsets != null
            && entry.offsets.size() == 2,
        "expected dtype, shape and two data_offsets: tensor=",
        name);
    long from = entry.offsets.getFirst();
    long to = entry.offsets.getLast();
    require(
        from >= 0 && to >= 0 && entry.shape.stream().allMatch(side -> side >= 0),
        "expected whole numbers from 0 on: tensor=",
        name);
    var spec = new TensorSpec(name, entry.dtype, entry.shape);
    long bytes = sizeBytes(spec);
    if (to - from != bytes) {
      throw new IllegalArgumentException(
          "data_offsets do not fit dtype and shape: tensor=%s expectedBytes=%d actualBytes=%d"
              .formatted(spec, bytes, to - from));
    }
    tensors.add(new SafetensorsHeader.Placed(spec, from));
  }

  private static long sizeBytes(TensorSpec spec) {
    try {
      return spec.sizeBytes();
    } catch (ArithmeticException e) {
      throw new IllegalArgumentException("tensor is larger than any file: tensor=" + spec);
    }
  }

  private static void require(boolean holds, String statement, String subject) {
    if (!holds) {
      throw new IllegalArgumentException(statement + subject);
    }
  }
}
