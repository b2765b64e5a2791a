package dev.muster.master.journal;

import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/**
 * The fields of a class of ours that are kept: all but static and transient ones, of a record its
 * components.
 */
record SerializedFields(Class<?> type, List<Field> fields) {
  static final String OURS = "dev.muster.";

  /** A cache of the fields by class, so that each class is inspected once. */
  static final class Known {
    private final Map<Class<?>, SerializedFields> all = new HashMap<>();

    SerializedFields of(Class<?> type) {
      return all.computeIfAbsent(type, SerializedFields::look);
    }
  }

  private static SerializedFields look(Class<?> type) {
    var fields = new ArrayList<Field>();
    for (var from = type;
        from != null && from.getName().startsWith(OURS);
        from = from.getSuperclass()) {
      Arrays.stream(from.getDeclaredFields())
          .filter(field -> (field.getModifiers() & (Modifier.STATIC | Modifier.TRANSIENT)) == 0)
          .forEach(fields::add);
    }
    fields.forEach(field -> field.setAccessible(true));
    return new SerializedFields(type, List.copyOf(fields));
  }

  /** Says whether a later version still has it. */
  String text() {
    return fields.stream()
        .map(field -> field.getName() + ":" + field.getType().getTypeName())
        .collect(Collectors.joining(" "));
  }

  /** What a static field holds. */
  static Object constant(Field field) {
    try {
      field.setAccessible(true);
      return field.get(null);
    } catch (IllegalAccessException e) {
      throw new IllegalStateException(e); // it is accessible
    }
  }

  Object get(Field field, Object from) {
    try {
      return field.get(from);
    } catch (IllegalAccessException e) {
      throw new IllegalStateException(e); // it is accessible
    }
  }

  void set(Field field, Object to, Object value) {
    try {
      field.set(to, value);
    } catch (IllegalAccessException e) {
      throw new IllegalStateException(e); // likewise
    }
  }
}
