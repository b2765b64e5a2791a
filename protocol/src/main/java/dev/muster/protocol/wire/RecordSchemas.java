package dev.muster.protocol.wire;

import com.esotericsoftware.kryo.Kryo;
import com.esotericsoftware.kryo.KryoException;
import com.esotericsoftware.kryo.Serializer;
import com.esotericsoftware.kryo.io.Input;
import com.esotericsoftware.kryo.io.Output;
import dev.muster.protocol.Nullable;
import dev.muster.protocol.wire.WireCodec.Registration;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.RecordComponent;
import java.lang.reflect.Type;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;

/**
 * What each record and enum held when bytes were written, as text: one line a type, its number,
 * then components or constants in their order, {@code 66 node:20 step:long problem:String}. With it
 * bytes of any version are read: a component that came later has nothing in it (0, false, "", an
 * empty list or map, else null), one that has gone is left out. So a component that means the same
 * keeps its name, and a type its number.
 */
public final class RecordSchemas {
  private static final Map<String, Class<?>> PLAIN =
      Map.ofEntries(
          Map.entry("boolean", boolean.class),
          Map.entry("int", int.class),
          Map.entry("long", long.class),
          Map.entry("double", double.class),
          Map.entry("Boolean", Boolean.class),
          Map.entry("Integer", Integer.class),
          Map.entry("Long", Long.class),
          Map.entry("Double", Double.class),
          Map.entry("String", String.class));

  private final Map<Integer, String> lines;

  private RecordSchemas(Map<Integer, String> lines) {
    this.lines = lines;
  }

  /** Parses the output of {@link #text}. */
  public static RecordSchemas parse(String text) {
    var lines = new TreeMap<Integer, String>();
    text.lines()
        .filter(line -> !line.isBlank())
        .map(line -> line.split(" ", 2))
        .forEach(parts -> lines.put(Integer.parseInt(parts[0]), parts.length < 2 ? "" : parts[1]));
    return new RecordSchemas(lines);
  }

  /** As they are in this version, of the agent link's types and {@code more}. */
  public static RecordSchemas current(List<Registration> more) {
    var ids = new LinkedHashMap<Class<?>, Integer>();
    WireTypes.LINK.forEach(each -> ids.put(each.type(), each.id()));
    more.forEach(each -> ids.put(each.type(), each.id()));
    var lines = new TreeMap<Integer, String>();
    WireTypes.LINK.forEach(each -> lines.put(each.id(), line(each.type(), false, ids)));
    more.forEach(each -> lines.put(each.id(), line(each.type(), true, ids)));
    return new RecordSchemas(lines);
  }

  /** For {@link #parse}. */
  public String text() {
    return lines.entrySet().stream()
        .map(each -> (each.getKey() + " " + each.getValue()).strip() + "\n")
        .collect(Collectors.joining());
  }

  private static String line(Class<?> type, boolean nulls, Map<Class<?>, Integer> ids) {
    if (type.isEnum()) {
      return Arrays.stream(type.getEnumConstants())
          .map(constant -> ((Enum<?>) constant).name())
          .collect(Collectors.joining(" "));
    }
    return Arrays.stream(type.getRecordComponents())
        .map(component -> component.getName() + ":" + word(component, nulls, ids))
        .collect(Collectors.joining(" "));
  }

  private static String word(RecordComponent component, boolean nulls, Map<Class<?>, Integer> ids) {
    boolean nullable = nulls || component.isAnnotationPresent(Nullable.class);
    return word(component.getGenericType(), ids)
        + (nullable && !component.getType().isPrimitive() ? "?" : "");
  }

  private static String word(Type type, Map<Class<?>, Integer> ids) {
    if (type instanceof ParameterizedType generic) {
      boolean list = generic.getRawType() == List.class;
      return Arrays.stream(generic.getActualTypeArguments())
          .map(each -> word(each, ids))
          .collect(Collectors.joining(",", list ? "[" : "{", list ? "]" : "}"));
    }
    var raw = (Class<?>) type;
    if (raw.isInterface() || raw == Object.class) {
      return "*";
    }
    return raw == byte[].class
        ? "bytes"
        : ids.containsKey(raw) ? ids.get(raw).toString() : raw.getSimpleName();
  }

  /**
   * Returns a serializer for a type that was written with another schema than this version's, or
   * null if the schema is the same.
   *
   * @param types this version's types, by number
   */
  Serializer<?> former(Registration of, RecordSchemas current, Map<Integer, Class<?>> types) {
    var line = lines.get(of.id());
    if (line == null || line.equals(current.lines.get(of.id()))) {
      return null; // a type that came later is in no such bytes
    }
    var words = line.isEmpty() ? new String[0] : line.split(" ");
    return of.type().isEnum() ? new Constants(of.type(), words) : new Components(of, words, types);
  }

  private static Slot slot(String word, Map<Integer, Class<?>> types) {
    var parser = new Words(word, types);
    return parser.slot();
  }

  /** Reads one {@code word}. */
  private static final class Words {
    private final String word;
    private final Map<Integer, Class<?>> types;
    private int at;

    Words(String word, Map<Integer, Class<?>> types) {
      this.word = word;
      this.types = types;
    }

    Slot slot() {
      Slot slot =
          switch (word.charAt(at)) {
            case '[' -> new Collections.ListSlot(inside());
            case '{' -> new Collections.MapSlot(inside(), inside());
            default -> plain();
          };
      if (at < word.length() && word.charAt(at) == '?') {
        at++;
        return new Slot.Optionally(slot);
      }
      return slot;
    }

    /** Behind an opening bracket or a comma; takes what closes it. */
    private Slot inside() {
      at++;
      var slot = slot();
      if (word.charAt(at) != ',') {
        at++;
      }
      return slot;
    }

    private Slot plain() {
      int start = at;
      while (at < word.length() && "?,]}".indexOf(word.charAt(at)) < 0) {
        at++;
      }
      var name = word.substring(start, at);
      if (name.equals("*")) {
        return new Slot.Any(Object.class);
      }
      if (name.equals("bytes")) {
        return new Slot.Bytes();
      }
      var type = PLAIN.containsKey(name) ? PLAIN.get(name) : types.get(Integer.parseInt(name));
      if (type == null) {
        throw new IllegalArgumentException("a type that was written is gone: id=" + name);
      }
      return new Slot.Exact(type);
    }
  }

  /** An enum by the names that its constants had. */
  private static final class Constants extends Serializer<Object> {
    private final Object[] constants;

    Constants(Class<?> type, String[] names) {
      super(false, true);
      this.constants =
          Arrays.stream(names)
              .map(name ->
                  Arrays.stream(type.getEnumConstants())
                      .filter(constant -> ((Enum<?>) constant).name().equals(name))
                      .findFirst()
                      .orElse(null))
              .toArray();
    }

    @Override
    public void write(Kryo kryo, Output out, Object value) {
      throw new UnsupportedOperationException("bytes of a former version are only read");
    }

    @Override
    public Object read(Kryo kryo, Input in, Class<?> type) {
      int ordinal = in.readVarInt(true) - 1; // as Kryo writes enums; 0 is null
      if (ordinal < 0 || ordinal >= constants.length || constants[ordinal] == null) {
        throw new KryoException("no such constant: type=" + type.getName() + " at=" + ordinal);
      }
      return constants[ordinal];
    }
  }

  /** A record by the names that its components had. */
  private static final class Components extends Serializer<Object> {
    private final RecordSerializer record;
    private final Slot[] written;
    private final int[] places; // in the record of this version; -1: gone

    Components(Registration of, String[] words, Map<Integer, Class<?>> types) {
      super(false, true);
      this.record = new RecordSerializer(of.type(), true, type -> {});
      this.written =
          Arrays.stream(words)
              .map(word -> slot(word.substring(word.indexOf(':') + 1), types))
              .toArray(Slot[]::new);
      this.places =
          Arrays.stream(words)
              .mapToInt(word -> record.place(word.substring(0, word.indexOf(':'))))
              .toArray();
    }

    @Override
    public void write(Kryo kryo, Output out, Object value) {
      throw new UnsupportedOperationException("bytes of a former version are only read");
    }

    @Override
    public Object read(Kryo kryo, Input in, Class<?> type) {
      var values = record.nothing();
      for (int i = 0; i < written.length; i++) {
        var value = written[i].read(kryo, in);
        if (places[i] >= 0) {
          values[places[i]] = value;
        }
      }
      if (written.length == 0) {
        in.readByte();
      }
      return record.construct(values);
    }
  }
}
