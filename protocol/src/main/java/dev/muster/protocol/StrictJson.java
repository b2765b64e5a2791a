package dev.muster.protocol;

import com.fasterxml.jackson.annotation.JsonSetter;
import com.fasterxml.jackson.annotation.Nulls;
import com.fasterxml.jackson.core.JsonFactory;
import com.fasterxml.jackson.core.JsonFactoryBuilder;
import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.core.StreamReadConstraints;
import com.fasterxml.jackson.core.StreamReadFeature;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonMappingException;
import com.fasterxml.jackson.databind.cfg.CoercionAction;
import com.fasterxml.jackson.databind.cfg.CoercionInputShape;
import com.fasterxml.jackson.databind.json.JsonMapper;
import com.fasterxml.jackson.databind.type.LogicalType;

/** Jackson's settings for JSON that another program has written. */
public final class StrictJson {
  private StrictJson() {}

  /**
   * Returns a builder whose mapper converts no value to another type, and refuses a repeated key, a
   * null in a list or a map, and text after the first value.
   */
  public static JsonMapper.Builder mapper(StreamReadConstraints limits) {
    var factory =
        new JsonFactoryBuilder()
            .disable(JsonFactory.Feature.CANONICALIZE_FIELD_NAMES) // a peer could grow the table
            .disable(StreamReadFeature.INCLUDE_SOURCE_IN_LOCATION) // the source may hold a token
            .enable(StreamReadFeature.STRICT_DUPLICATE_DETECTION)
            .streamReadConstraints(limits)
            .build();
    return JsonMapper.builder(factory)
        .enable(DeserializationFeature.FAIL_ON_TRAILING_TOKENS)
        .enable(DeserializationFeature.FAIL_ON_NUMBERS_FOR_ENUMS)
        .defaultSetterInfo(JsonSetter.Value.forContentNulls(Nulls.FAIL))
        .withCoercionConfigDefaults(config -> {
          for (var shape : CoercionInputShape.values()) {
            config.setCoercion(shape, CoercionAction.Fail);
          }
        })
        // JSON does not tell 1 from 1.0.
        .withCoercionConfig(
            LogicalType.Float,
            config -> config.setCoercion(CoercionInputShape.Integer, CoercionAction.TryConvert));
  }

  /** Returns the field, if it is known, and the reason. */
  public static String problem(JsonProcessingException error) {
    var field =
        error instanceof JsonMappingException mapping && !mapping.getPath().isEmpty()
            ? "field=" + mapping.getPath().getFirst().getFieldName() + " "
            : "";
    return field + "reason=" + error.getOriginalMessage();
  }
}
