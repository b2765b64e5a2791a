package dev.muster.master.journal;

import java.io.ByteArrayInputStream;
import java.io.DataInputStream;
import java.io.IOException;
import java.lang.reflect.Array;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.zip.InflaterInputStream;
import org.objenesis.ObjenesisStd;

/**
 * Makes the objects of an {@link ObjectGraph} again: reads them all, then gives each what it refers
 * to. For one graph.
 */
final class GraphReader {
  private static final Map<Character, Class<?>> NUMBERS =
      Map.of(
          'Z', Boolean.class,
          'B', Byte.class,
          'C', Character.class,
          'S', Short.class,
          'I', Integer.class,
          'J', Long.class,
          'F', Float.class,
          'D', Double.class);
  private static final Map<String, Class<?>> PRIMITIVES =
      Map.of(
          "boolean", boolean.class,
          "byte", byte.class,
          "char", char.class,
          "short", short.class,
          "int", int.class,
          "long", long.class,
          "float", float.class,
          "double", double.class);

  /**
   * As it was read.
   *
   * @param type the class of the object, or of its elements; null if the kind implies it
   * @param order number of the comparator, 0: none
   * @param values primitives, and {@link Reference}s to others
   */
  private record Node(GraphKind kind, Class<?> type, int order, List<Object> values) {
    boolean isObject() {
      return kind == GraphKind.OBJECT;
    }
  }

  private record Reference(int number) {}

  private final Map<Class<?>, ?> given;
  private final List<Class<?>> classes = new ArrayList<>();
  private final SerializedFields.Known layouts = new SerializedFields.Known();
  private final List<Node> nodes = new ArrayList<>();
  private final ObjenesisStd maker = new ObjenesisStd();
  private final Set<Object> taken = Collections.newSetFromMap(new IdentityHashMap<>());
  private Object[] made;
  private boolean[] filled;
  private boolean[] whole; // with all that it holds
  private DataInputStream in;

  GraphReader(Map<Class<?>, ?> given) {
    this.given = given;
  }

  static char sign(Class<?> number) {
    return NUMBERS.entrySet().stream()
        .filter(each -> each.getValue() == number)
        .findFirst()
        .orElseThrow(() -> new IllegalStateException("cannot be kept: type=" + number.getName()))
        .getKey();
  }

  void read(byte[] bytes, Object fresh) throws IOException {
    in = new DataInputStream(new InflaterInputStream(new ByteArrayInputStream(bytes)));
    for (var kind = kind(); kind != GraphKind.END; kind = kind()) {
      nodes.add(node(kind));
    }
    made = new Object[nodes.size()];
    filled = new boolean[nodes.size()];
    whole = new boolean[nodes.size()];
    if (nodes.isEmpty() || nodes.getFirst().type() != fresh.getClass()) {
      throw new IOException("another object was written: expected=" + fresh.getClass().getName());
    }
    take(0, fresh);
    for (int at = 0; at < made.length; at++) {
      if (nodes.get(at).kind().ordered()) {
        resolved(nodes.get(at).values());
      } else {
        fill(at);
      }
    }
    for (int at = 0; at < made.length; at++) { // whatever their orders look at is there now
      fill(at);
    }
  }

  // ---- bytes to nodes

  private GraphKind kind() throws IOException {
    int number = in.readByte();
    if (number < 0 || number >= GraphKind.values().length) {
      throw new ObjectGraph.ChangedException("unknown kind: " + number);
    }
    return GraphKind.values()[number];
  }

  private Node node(GraphKind kind) throws IOException {
    return switch (kind) {
      case TEXT -> new Node(kind, null, 0, List.of(text()));
      case NUMBER -> new Node(kind, null, 0, List.of(primitive(in.readChar())));
      case ENUM -> new Node(kind, type(), 0, List.of(text()));
      case CONSTANT -> new Node(kind, named(text()), 0, List.of(text()));
      case GIVEN -> new Node(kind, type(), 0, List.of());
      case RECORD, OBJECT -> held(kind, type());
      case ARRAY -> array(type());
      case REVERSED -> new Node(kind, null, 0, List.of());
      default -> {
        int order = kind.ordered() ? in.readInt() : 0;
        yield new Node(kind, null, order, values(Object.class, in.readInt()));
      }
    };
  }

  private String text() throws IOException {
    return new String(in.readNBytes(in.readInt()), StandardCharsets.UTF_8);
  }

  private Class<?> type() throws IOException {
    int number = in.readInt();
    if (number == classes.size()) {
      var type = named(text());
      var then = text();
      var now = type.isPrimitive() || type.isEnum() ? "" : layouts.of(type).text();
      if (!then.equals(now)) {
        throw new ObjectGraph.ChangedException(
            "%s has changed: then=%s now=%s".formatted(type.getName(), then, now));
      }
      classes.add(type);
    }
    return classes.get(number);
  }

  private static Class<?> named(String name) throws IOException {
    try {
      var primitive = PRIMITIVES.get(name);
      return primitive != null
          ? primitive
          : Class.forName(name, false, GraphReader.class.getClassLoader());
    } catch (ClassNotFoundException gone) {
      throw new ObjectGraph.ChangedException("there is no " + name + " any more");
    }
  }

  private Node held(GraphKind kind, Class<?> type) throws IOException {
    var values = new ArrayList<>();
    for (var field : layouts.of(type).fields()) {
      values.add(slot(field.getType()));
    }
    return new Node(kind, type, 0, values);
  }

  private Node array(Class<?> elements) throws IOException {
    return new Node(GraphKind.ARRAY, elements, 0, values(elements, in.readInt()));
  }

  private List<Object> values(Class<?> type, int count) throws IOException {
    var values = new ArrayList<>();
    for (int i = 0; i < count; i++) {
      values.add(slot(type));
    }
    return values;
  }

  private Object slot(Class<?> type) throws IOException {
    return type.isPrimitive()
        ? primitive(type.descriptorString().charAt(0))
        : new Reference(in.readInt());
  }

  private Object primitive(char sign) throws IOException {
    return switch (sign) {
      case 'Z' -> in.readBoolean();
      case 'B' -> in.readByte();
      case 'C' -> in.readChar();
      case 'S' -> in.readShort();
      case 'I' -> in.readInt();
      case 'J' -> in.readLong();
      case 'F' -> in.readFloat();
      default -> in.readDouble();
    };
  }

  // ---- nodes to objects

  /** From now on this one stands for what was written there. */
  private void take(int at, Object object) {
    made[at] = object;
    taken.add(object);
  }

  private Object resolve(Object value) throws IOException {
    return value instanceof Reference(int number) ? number == 0 ? null : make(number - 1) : value;
  }

  /** What can change is filled later. */
  private Object make(int at) throws IOException {
    if (made[at] == null) {
      var node = nodes.get(at);
      made[at] =
          switch (node.kind()) {
            case OBJECT -> maker.newInstance(node.type());
            case ARRAY -> Array.newInstance(node.type(), node.values().size());
            default -> node.kind().changes() ? node.kind().empty(order(node)) : value(node);
          };
    }
    return made[at];
  }

  @SuppressWarnings("unchecked")
  private Comparator<Object> order(Node node) throws IOException {
    return (Comparator<Object>) resolve(new Reference(node.order()));
  }

  /** What cannot change has all that it holds at once. */
  private Object value(Node node) throws IOException {
    return switch (node.kind()) {
      case TEXT, NUMBER -> node.values().getFirst();
      case ENUM -> constant(node);
      case CONSTANT -> constantOf(node.type(), (String) node.values().getFirst());
      case REVERSED -> Comparator.reverseOrder();
      case GIVEN -> given.get(node.type());
      case RECORD -> record(node);
      default -> node.kind().fixed(whole(node.values()));
    };
  }

  @SuppressWarnings({"unchecked", "rawtypes"})
  private static Object constant(Node node) throws IOException {
    try {
      return Enum.valueOf((Class) node.type(), (String) node.values().getFirst());
    } catch (IllegalArgumentException gone) {
      throw new ObjectGraph.ChangedException(gone.getMessage());
    }
  }

  private static Object constantOf(Class<?> owner, String name) throws IOException {
    try {
      return SerializedFields.constant(owner.getDeclaredField(name));
    } catch (ReflectiveOperationException gone) {
      throw new ObjectGraph.ChangedException("there is no %s.%s".formatted(owner.getName(), name));
    }
  }

  private Object record(Node node) throws IOException {
    var fields = layouts.of(node.type()).fields();
    var types = fields.stream().map(java.lang.reflect.Field::getType).toArray(Class<?>[]::new);
    try {
      var constructor = node.type().getDeclaredConstructor(types);
      constructor.setAccessible(true);
      return constructor.newInstance(whole(node.values()).toArray());
    } catch (ReflectiveOperationException broken) {
      throw new IOException("cannot make a " + node.type().getName(), broken);
    }
  }

  /** Each with all that it holds: a constructor may look at it. */
  private List<Object> whole(List<Object> values) throws IOException {
    for (var value : values) {
      if (value instanceof Reference(int number) && number > 0 && !whole[number - 1]) {
        whole[number - 1] = true;
        make(number - 1);
        whole(nodes.get(number - 1).values());
        fill(number - 1);
      }
    }
    return resolved(values);
  }

  private List<Object> resolved(List<Object> values) throws IOException {
    var all = new ArrayList<>(values.size());
    for (var value : values) {
      all.add(resolve(value));
    }
    return all;
  }

  private void fill(int at) throws IOException {
    if (filled[at] || made[at] == null) {
      return;
    }
    filled[at] = true;
    var node = nodes.get(at);
    if (node.isObject()) {
      fields(node, made[at]);
    } else if (node.kind() == GraphKind.ARRAY) {
      for (int i = 0; i < node.values().size(); i++) {
        Array.set(made[at], i, resolve(node.values().get(i)));
      }
    } else if (node.kind().changes()) {
      GraphKind.fill(made[at], resolved(node.values()));
    }
  }

  private void fields(Node node, Object object) throws IOException {
    var layout = layouts.of(node.type());
    boolean constructed = taken.contains(object);
    for (int i = 0; i < node.values().size(); i++) {
      var field = layout.fields().get(i);
      var value = node.values().get(i);
      if (constructed && value instanceof Reference(int number) && number > 0) {
        takeIfSame(number - 1, layout.get(field, object));
      }
      layout.set(field, object, resolve(value));
    }
  }

  /** What the constructor has made there is gone on with. */
  private void takeIfSame(int at, Object there) {
    var node = nodes.get(at);
    if (made[at] == null
        && node.isObject()
        && there != null
        && there.getClass() == node.type()
        && !taken.contains(there)) {
      take(at, there);
    }
  }
}
