package dev.muster.protocol.local;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.core.StreamReadConstraints;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.MapperFeature;
import com.fasterxml.jackson.databind.SerializationFeature;
import com.fasterxml.jackson.databind.json.JsonMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.muster.protocol.Nullable;
import dev.muster.protocol.StrictJson;
import dev.muster.protocol.frame.MalformedFrameException;
import java.lang.reflect.RecordComponent;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * The worker protocol's messages to JSON and back, as docs/internals/worker-protocol.md says:
 * {@code type} is the record's name with a small first letter, the other keys are its components.
 * Strict where it is read: UTF-8, no conversion between types, every component there (only a {@link
 * Nullable} one may be null or absent), nothing after the object. Keys it does not know are
 * skipped. Any thread may call.
 */
public final class LocalCodec {
  private static final String TYPE = "type";

  private static final JsonMapper JSON =
      StrictJson.mapper(
              StreamReadConstraints.builder()
                  .maxNestingDepth(16)
                  .maxNumberLength(64)
                  .maxNameLength(1024)
                  .build())
          .disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES)
          .disable(MapperFeature.AUTO_DETECT_IS_GETTERS)
          .enable(SerializationFeature.ORDER_MAP_ENTRIES_BY_KEYS)
          .build();

  private static final Map<String, Class<?>> FROM_WORKER = types(FromWorker.class);
  private static final Map<String, Class<?>> TO_WORKER = types(ToWorker.class);

  private static Map<String, Class<?>> types(Class<?> sealed) {
    var types = new TreeMap<String, Class<?>>();
    for (var type : sealed.getPermittedSubclasses()) {
      types.put(name(type), type);
    }
    return types;
  }

  /** {@code Hello} becomes {@code hello}. */
  private static String name(Class<?> type) {
    var name = type.getSimpleName();
    return Character.toLowerCase(name.charAt(0)) + name.substring(1);
  }

  /**
   * One object, without frame header.
   *
   * @throws IllegalArgumentException a null that is not allowed, or more than {@link
   *     LocalMessage#MAX_FRAME_BYTES}
   */
  public byte[] encode(LocalMessage message) {
    var name = name(message.getClass());
    ObjectNode fields = JSON.valueToTree(message);
    missingField(message.getClass(), fields)
        .ifPresent(field -> {
          throw new IllegalArgumentException("null in a message: type=" + name + " field=" + field);
        });
    var object = JSON.createObjectNode().put(TYPE, name);
    fields.forEachEntry((key, value) -> object.set(key, isNotFinite(value) ? null : value));
    // Half a surrogate pair, with which a cut text may end, becomes a question mark.
    var bytes = object.toString().getBytes(UTF_8);
    if (bytes.length > LocalMessage.MAX_FRAME_BYTES) {
      throw new IllegalArgumentException(
          "message too large: type=%s maxBytes=%d actualBytes=%d"
              .formatted(name, LocalMessage.MAX_FRAME_BYTES, bytes.length));
    }
    return bytes;
  }

  /** What a worker said. */
  public FromWorker decodeFromWorker(byte[] frame) throws MalformedFrameException {
    return (FromWorker) decode(frame, FROM_WORKER);
  }

  /** What an agent said. */
  public ToWorker decodeToWorker(byte[] frame) throws MalformedFrameException {
    return (ToWorker) decode(frame, TO_WORKER);
  }

  private static Object decode(byte[] frame, Map<String, Class<?>> types)
      throws MalformedFrameException {
    var object = object(frame);
    var name = object.path(TYPE).asText();
    var type = types.get(name);
    if (type == null) {
      throw new MalformedFrameException(
          "unknown type: expected=" + types.keySet() + " actual=" + name);
    }
    var missing = missingField(type, object);
    if (missing.isPresent()) {
      throw new MalformedFrameException("missing field: type=" + name + " field=" + missing.get());
    }
    if (object.valueStream().anyMatch(LocalCodec::isNotFinite)) {
      throw new MalformedFrameException("number out of range: type=" + name);
    }
    try {
      return JSON.treeToValue(object, type);
    } catch (JsonProcessingException e) {
      throw new MalformedFrameException(
          "wrong value: type=" + name + " " + StrictJson.problem(e), e);
    }
  }

  private static JsonNode object(byte[] frame) throws MalformedFrameException {
    if (frame.length > LocalMessage.MAX_FRAME_BYTES) {
      throw new MalformedFrameException(
          "frame too large: maxBytes=%d actualBytes=%d"
              .formatted(LocalMessage.MAX_FRAME_BYTES, frame.length));
    }
    try {
      if (JSON.readTree(UTF_8.newDecoder().decode(ByteBuffer.wrap(frame)).toString())
          instanceof ObjectNode object) {
        return object;
      }
      throw new MalformedFrameException("not a JSON object");
    } catch (CharacterCodingException e) {
      throw new MalformedFrameException("not UTF-8: bytes=" + frame.length, e);
    } catch (JsonProcessingException e) {
      throw new MalformedFrameException("bad JSON: " + StrictJson.problem(e), e);
    }
  }

  private static Optional<String> missingField(Class<?> type, JsonNode object) {
    return Stream.of(type.getRecordComponents())
        .filter(field -> !object.hasNonNull(field.getName()))
        .filter(field -> !field.isAnnotationPresent(Nullable.class))
        .map(RecordComponent::getName)
        .findFirst();
  }

  /** JSON has neither NaN nor infinities. */
  private static boolean isNotFinite(JsonNode value) {
    return value.isDouble() && !Double.isFinite(value.doubleValue());
  }
}
