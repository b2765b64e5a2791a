package dev.muster.master.journal;

import java.io.ByteArrayOutputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.reflect.Array;
import java.lang.reflect.Modifier;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.zip.DeflaterOutputStream;

/**
 * Writes the objects of an {@link ObjectGraph} one after the other, each with the numbers of those
 * that it refers to: however long a chain of them is, no stack grows with it. For one graph.
 */
final class GraphWriter {
  private final Set<Class<?>> given;
  private final Map<Object, Integer> numbers = new IdentityHashMap<>();
  private final List<Object> objects = new ArrayList<>();
  private final Map<Class<?>, Integer> classes = new HashMap<>();
  private final SerializedFields.Known layouts = new SerializedFields.Known();
  private final ByteArrayOutputStream bytes = new ByteArrayOutputStream();
  private final DataOutputStream out = new DataOutputStream(new DeflaterOutputStream(bytes));

  GraphWriter(Set<Class<?>> given) {
    this.given = given;
  }

  byte[] write(Object root) {
    try (out) {
      number(root);
      for (int at = 0; at < objects.size(); at++) {
        object(objects.get(at));
      }
      kind(GraphKind.END);
    } catch (IOException e) {
      throw new UncheckedIOException(e); // it is memory
    }
    return bytes.toByteArray();
  }

  /** 0 for null. */
  private int number(Object object) {
    if (object == null) {
      return 0;
    }
    var known = numbers.get(object);
    if (known == null) {
      objects.add(object);
      known = objects.size();
      numbers.put(object, known);
    }
    return known;
  }

  private void kind(GraphKind kind) throws IOException {
    out.writeByte(kind.ordinal());
  }

  private void object(Object object) throws IOException {
    var type = object.getClass();
    if (object instanceof String text) {
      kind(GraphKind.TEXT);
      text(text);
    } else if (given.contains(type)) {
      kind(GraphKind.GIVEN);
      name(type);
    } else if (object instanceof Enum<?> constant) {
      kind(GraphKind.ENUM);
      name(constant.getDeclaringClass());
      text(constant.name());
    } else if (type.isArray()) {
      array(object, type.getComponentType());
    } else if (type.isHidden() || type.isSynthetic()) {
      constant(object);
    } else if (type.getName().startsWith(SerializedFields.OURS)) {
      kind(type.isRecord() ? GraphKind.RECORD : GraphKind.OBJECT);
      fields(object);
    } else {
      ofJdk(object);
    }
  }

  private void text(String text) throws IOException {
    var utf8 = text.getBytes(StandardCharsets.UTF_8);
    out.writeInt(utf8.length);
    out.write(utf8);
  }

  /** Its number; with the first of its objects also its name and what they hold. */
  private void name(Class<?> type) throws IOException {
    var known = classes.putIfAbsent(type, classes.size());
    out.writeInt(known == null ? classes.size() - 1 : known);
    if (known == null) {
      text(type.getName());
      text(type.isPrimitive() || type.isEnum() ? "" : layouts.of(type).text());
    }
  }

  private void fields(Object object) throws IOException {
    name(object.getClass());
    var layout = layouts.of(object.getClass());
    for (var field : layout.fields()) {
      value(field.getType(), layout.get(field, object));
    }
  }

  private void value(Class<?> type, Object value) throws IOException {
    if (type.isPrimitive()) {
      primitive(value);
    } else {
      out.writeInt(number(value));
    }
  }

  private void primitive(Object value) throws IOException {
    switch (value) {
      case Boolean flag -> out.writeBoolean(flag);
      case Byte number -> out.writeByte(number);
      case Character sign -> out.writeChar(sign);
      case Short number -> out.writeShort(number);
      case Integer number -> out.writeInt(number);
      case Long number -> out.writeLong(number);
      case Float number -> out.writeFloat(number);
      default -> out.writeDouble((Double) value);
    }
  }

  private void array(Object array, Class<?> elements) throws IOException {
    kind(GraphKind.ARRAY);
    name(elements);
    out.writeInt(Array.getLength(array));
    for (int i = 0; i < Array.getLength(array); i++) {
      value(elements, Array.get(array, i));
    }
  }

  /** Functions have no names, but an order stands in a static field of a class that uses it. */
  private void constant(Object function) throws IOException {
    var field =
        classes.keySet().stream()
            .filter(type -> type.getName().startsWith(SerializedFields.OURS))
            .flatMap(type -> Arrays.stream(type.getDeclaredFields()))
            .filter(each -> Modifier.isStatic(each.getModifiers()))
            .filter(each -> SerializedFields.constant(each) == function)
            .findFirst()
            .orElseThrow(() ->
                new IllegalStateException(
                    "a function cannot be kept: type="
                        + function.getClass().getName()
                        + "; make the field transient"));
    kind(GraphKind.CONSTANT);
    text(field.getDeclaringClass().getName());
    text(field.getName());
  }

  private void ofJdk(Object object) throws IOException {
    var kind = GraphKind.ofJdk(object);
    kind(kind);
    if (kind == GraphKind.NUMBER) {
      out.writeChar(GraphReader.sign(object.getClass()));
      primitive(object);
    } else if (kind != GraphKind.REVERSED) {
      if (kind.ordered()) {
        out.writeInt(number(GraphKind.order(object)));
      }
      var content = GraphKind.content(object);
      out.writeInt(content.size());
      for (var each : content) {
        out.writeInt(number(each));
      }
    }
  }
}
