package dev.muster.state.storage;

import com.fasterxml.jackson.annotation.JsonCreator;
import com.fasterxml.jackson.annotation.JsonProperty;
import com.fasterxml.jackson.annotation.JsonSetter;
import com.fasterxml.jackson.annotation.Nulls;
import com.fasterxml.jackson.core.JsonGenerator;
import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.core.StreamReadFeature;
import com.fasterxml.jackson.databind.DeserializationContext;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonDeserializer;
import com.fasterxml.jackson.databind.JsonMappingException;
import com.fasterxml.jackson.databind.JsonSerializer;
import com.fasterxml.jackson.databind.MapperFeature;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.SerializerProvider;
import com.fasterxml.jackson.databind.json.JsonMapper;
import com.fasterxml.jackson.databind.module.SimpleModule;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.lang.ref.SoftReference;
import java.util.List;
import java.util.function.Function;

/**
 * Manifests and parts to JSON and back. A box is {@code [[from, to], ...]}. Strict, but for unknown
 * fields: fields only ever get added within one format. Any thread.
 */
final class ManifestJson {
  private static final ObjectMapper MAPPER =
      JsonMapper.builder()
          .disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES)
          .disable(DeserializationFeature.ACCEPT_FLOAT_AS_INT)
          .disable(MapperFeature.ALLOW_COERCION_OF_SCALARS)
          .enable(DeserializationFeature.FAIL_ON_MISSING_CREATOR_PROPERTIES)
          .enable(DeserializationFeature.FAIL_ON_NULL_CREATOR_PROPERTIES)
          .enable(DeserializationFeature.FAIL_ON_NULL_FOR_PRIMITIVES)
          .enable(DeserializationFeature.FAIL_ON_NUMBERS_FOR_ENUMS)
          .enable(DeserializationFeature.FAIL_ON_TRAILING_TOKENS)
          .enable(StreamReadFeature.STRICT_DUPLICATE_DETECTION)
          .addModule(
              new SimpleModule()
                  .addSerializer(Box.class, new BoxOut())
                  .addDeserializer(Box.class, new BoxIn())
                  .addDeserializer(Manifest.Shard.class, new ShardIn()))
          .build();

  private static final int REMEMBERED_BYTES_MIN = 1 << 20;

  /** A manifest that has passed its checks, and what tells its JSON from any other. */
  private record Known(int sizeBytes, int crc32c, Manifest manifest) {}

  /**
   * A commit, a restore and an export each read the newest manifest several times, and decoding
   * that of a large job takes many seconds. They still read its bytes, so they notice any damage.
   */
  private static volatile SoftReference<Known> last = new SoftReference<>(null);

  private ManifestJson() {}

  static byte[] encode(Manifest manifest) throws IOException {
    return MAPPER.writeValueAsBytes(manifest);
  }

  /**
   * Encodes a manifest that is about to be stored.
   *
   * @throws DamagedCheckpointException it contradicts itself
   */
  static byte[] encodeChecked(Manifest manifest) throws IOException {
    ManifestCheck.check(manifest);
    var json = encode(manifest);
    remember(json, manifest);
    return json;
  }

  private static void remember(byte[] json, Manifest checked) {
    if (json.length >= REMEMBERED_BYTES_MIN) {
      last = new SoftReference<>(new Known(json.length, checksum(json), checked));
    }
  }

  private static int checksum(byte[] json) {
    return Crc32c.of(MemorySegment.ofArray(json));
  }

  static byte[] encode(Part part) throws IOException {
    return MAPPER.writeValueAsBytes(part);
  }

  /**
   * @param where for the message
   * @throws DamagedCheckpointException not a manifest, or one that contradicts itself
   */
  static Manifest decode(String where, byte[] json) throws DamagedCheckpointException {
    var known = last.get();
    if (known != null && known.sizeBytes == json.length && known.crc32c == checksum(json)) {
      return known.manifest;
    }
    var manifest = read(where, "manifest", json, Manifest.class, new SharedValues());
    try {
      ManifestCheck.check(manifest);
      remember(json, manifest);
      return manifest;
    } catch (DamagedCheckpointException e) {
      throw new DamagedCheckpointException(e.getMessage() + " file=" + where, e);
    }
  }

  /**
   * @param where for the message
   * @param shared by all parts of one checkpoint
   * @throws DamagedCheckpointException not a part
   */
  static Part decodePart(String where, byte[] json, SharedValues shared)
      throws DamagedCheckpointException {
    return read(where, "part", json, Part.class, shared);
  }

  private static <T> T read(
      String where, String what, byte[] json, Class<T> type, SharedValues shared)
      throws DamagedCheckpointException {
    try {
      return MAPPER.readerFor(type).withAttribute(SharedValues.class, shared).readValue(json);
    } catch (JsonProcessingException e) {
      throw new DamagedCheckpointException(
          "not a " + what + ": file=" + where + " reason=" + e.getOriginalMessage(), e);
    } catch (IOException e) { // among them: not UTF-8
      throw new DamagedCheckpointException(
          "not a " + what + ": file=" + where + " reason=" + e.getMessage(), e);
    }
  }

  private static final class BoxOut extends JsonSerializer<Box> {
    @Override
    public void serialize(Box box, JsonGenerator out, SerializerProvider provider)
        throws IOException {
      out.writeStartArray();
      for (long[] side : box.bounds()) {
        out.writeArray(side, 0, side.length);
      }
      out.writeEndArray();
    }
  }

  private static final class BoxIn extends JsonDeserializer<Box> {
    @Override
    public Box deserialize(JsonParser in, DeserializationContext context) throws IOException {
      try {
        return Box.of(context.readValue(in, long[][].class));
      } catch (IllegalArgumentException e) {
        throw JsonMappingException.from(in, e.getMessage(), e);
      }
    }
  }

  /** The mapper requires every argument of a constructor, so the optional fields are none. */
  private static final class StoredShard {
    private final Function<SharedValues, Manifest.Shard> shard;

    @JsonProperty
    @JsonSetter(nulls = Nulls.FAIL)
    private String blockCrc32c = "";

    @JsonProperty
    @JsonSetter(nulls = Nulls.FAIL)
    private String blockSha256 = "";

    @JsonProperty
    @JsonSetter(nulls = Nulls.FAIL)
    private String signature = "";

    @JsonCreator
    StoredShard(
        @JsonProperty("rank") int rank,
        @JsonProperty("file") String file,
        @JsonProperty("sizeBytes") long sizeBytes,
        @JsonProperty("crc32c") long crc32c,
        @JsonProperty("tensors") List<Manifest.Tensor> tensors) {
      var copy = List.copyOf(tensors);
      shard =
          shared ->
              new Manifest.Shard(
                  rank,
                  file,
                  sizeBytes,
                  crc32c,
                  copy.stream().map(shared::of).toList(),
                  blockCrc32c,
                  blockSha256,
                  signature);
    }
  }

  private static final class ShardIn extends JsonDeserializer<Manifest.Shard> {
    @Override
    public Manifest.Shard deserialize(JsonParser in, DeserializationContext context)
        throws IOException {
      var shared = (SharedValues) context.getAttribute(SharedValues.class);
      return context.readValue(in, StoredShard.class).shard.apply(shared);
    }
  }
}
