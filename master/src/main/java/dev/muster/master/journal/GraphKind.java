package dev.muster.master.journal;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Function;

/**
 * The kind of an object in an {@link ObjectGraph}. The ordinals are serialized, so new kinds come
 * last. Kinds that have a comparator are filled after all others, since it may look at any object.
 */
enum GraphKind {
  END,
  TEXT,
  NUMBER,
  ENUM,
  /** A function in a static field, such as an order. */
  CONSTANT,
  /** What the reader brings. */
  GIVEN,
  RECORD,
  OBJECT,
  ARRAY,
  BITS(BitSet.class, order -> new BitSet()),
  LIST(ArrayList.class, order -> new ArrayList<>()),
  DEQUE(ArrayDeque.class, order -> new ArrayDeque<>()),
  HASH_SET(HashSet.class, order -> new HashSet<>()),
  LINKED_SET(LinkedHashSet.class, order -> new LinkedHashSet<>()),
  HASH_MAP(HashMap.class, order -> new HashMap<>()),
  LINKED_MAP(LinkedHashMap.class, order -> new LinkedHashMap<>()),
  TREE_SET(TreeSet.class, TreeSet::new),
  TREE_MAP(TreeMap.class, TreeMap::new),
  QUEUE(PriorityQueue.class, PriorityQueue::new),
  FIXED_LIST,
  FIXED_SET,
  FIXED_MAP,
  /** {@link Comparator#reverseOrder}. */
  REVERSED;

  private static final Map<Class<?>, GraphKind> BY_CLASS = new HashMap<>();

  static {
    Arrays.stream(values())
        .filter(kind -> kind.type != null)
        .forEach(kind -> BY_CLASS.put(kind.type, kind));
  }

  private final Class<?> type; // null: not just one
  private final Function<Comparator<Object>, Object> empty;

  GraphKind() {
    this(null, null);
  }

  GraphKind(Class<?> type, Function<Comparator<Object>, Object> empty) {
    this.type = type;
    this.empty = empty;
  }

  /**
   * Returns the kind of a JDK object. Lists, sets and maps of unlisted classes count as immutable.
   */
  static GraphKind ofJdk(Object object) {
    var kind = BY_CLASS.get(object.getClass());
    if (kind != null) {
      return kind;
    }
    if (object == Comparator.reverseOrder()) {
      return REVERSED;
    }
    return switch (object) {
      case EnumMap<?, ?> _ -> TREE_MAP; // of the same order
      case Number _, Boolean _, Character _ -> NUMBER;
      case List<?> _ -> FIXED_LIST;
      case Set<?> _ -> FIXED_SET;
      case Map<?, ?> _ -> FIXED_MAP;
      default ->
          throw new IllegalStateException(
              "cannot be kept: type="
                  + object.getClass().getName()
                  + "; make the field transient, or hold something else");
    };
  }

  boolean ordered() {
    return this == TREE_SET || this == TREE_MAP || this == QUEUE;
  }

  /** What is filled once it is there. */
  boolean changes() {
    return empty != null;
  }

  /** Null: elements are in their own order. */
  static Comparator<?> order(Object ordered) {
    return switch (ordered) {
      case TreeSet<?> set -> set.comparator();
      case TreeMap<?, ?> map -> map.comparator();
      case PriorityQueue<?> queue -> queue.comparator();
      default -> null;
    };
  }

  Object empty(Comparator<Object> order) {
    return empty.apply(order);
  }

  /** Elements, or keys and values by turns. */
  static List<Object> content(Object container) {
    return switch (container) {
      case BitSet bits -> bits.stream().<Object>mapToObj(bit -> bit).toList();
      case Map<?, ?> map -> {
        var all = new ArrayList<Object>(2 * map.size());
        map.forEach((key, value) -> {
          all.add(key);
          all.add(value);
        });
        yield all;
      }
      default -> new ArrayList<>((Collection<?>) container);
    };
  }

  @SuppressWarnings("unchecked")
  static void fill(Object container, List<Object> content) {
    switch (container) {
      case BitSet bits -> content.forEach(bit -> bits.set((Integer) bit));
      case Map<?, ?> map -> putAll((Map<Object, Object>) map, content);
      default -> ((Collection<Object>) container).addAll(content);
    }
  }

  private static void putAll(Map<Object, Object> map, List<Object> content) {
    for (int i = 0; i < content.size(); i += 2) {
      map.put(content.get(i), content.get(i + 1));
    }
  }

  /** Returns an unmodifiable collection of this kind with the given content. */
  Object fixed(List<Object> content) {
    return switch (this) {
      case FIXED_LIST -> Collections.unmodifiableList(content);
      case FIXED_SET -> Collections.unmodifiableSet(new LinkedHashSet<>(content));
      default -> {
        var map = new LinkedHashMap<>();
        putAll(map, content);
        yield Collections.unmodifiableMap(map);
      }
    };
  }
}
