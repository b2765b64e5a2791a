package dev.muster.state.model;

import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import net.razorvine.pickle.IObjectConstructor;
import net.razorvine.pickle.Opcodes;
import net.razorvine.pickle.PickleUtils;
import net.razorvine.pickle.Unpickler;

/**
 * Reads a Python pickle of protocol 2 to 5 as inert data. Each class, instance, list and dict
 * becomes a {@link Node}, because the library's own types lose the order of a dict, and refuse the
 * script's classes.
 */
final class Pickle extends Unpickler {
  /** A Python object. Compared by identity, because pickles may have cycles. */
  static final class Node implements IObjectConstructor {
    /** Its class, or for a class or constant its own name, such as {@code torch.float32}. */
    final String type;

    /** The elements of a list. */
    final List<Object> elements = new ArrayList<>();

    /** The items of a dict. */
    final Map<Object, Object> items = new LinkedHashMap<>();

    /** Its {@code __dict__}. */
    final Map<Object, Object> attributes = new LinkedHashMap<>();

    /** The arguments of the call that makes the object. */
    List<Object> arguments = List.of();

    Node(String type) {
      this.type = type;
    }

    @Override
    public Node construct(Object[] arguments) {
      var made = new Node(type);
      made.arguments = Arrays.asList(arguments);
      return made;
    }
  }

  private Pickle() {}

  static Node parse(byte[] bytes) throws IOException {
    try {
      return (Node) new Pickle().loads(bytes);
    } catch (RuntimeException malformed) {
      throw new IOException("malformed pickle: " + malformed, malformed);
    }
  }

  /** Returns the elements of a list or a tuple, and none for any other value. */
  static List<Object> elements(Object value) {
    return value instanceof Object[] tuple
        ? Arrays.asList(tuple)
        : value instanceof Node node ? node.elements : List.of();
  }

  /** Returns the items of a dict, and none for any other value. */
  static Map<Object, Object> items(Object value) {
    return value instanceof Node node ? node.items : Map.of();
  }

  /** Returns the value below nested dicts; null if there is none. */
  static Object at(Object value, String... keys) {
    Object found = value;
    for (var key : keys) {
      found = found instanceof Node node ? node.items.get(key) : null;
    }
    return found;
  }

  /** Returns the whole numbers in a list, a tuple or a {@code torch.Size}. */
  static List<Long> numbers(Object value) {
    var plain =
        value instanceof Node node && node.type.equals("torch.Size")
            ? node.arguments.getFirst()
            : value;
    return elements(plain).stream().map(each -> ((Number) each).longValue()).toList();
  }

  @Override
  protected Object dispatch(short opcode) throws IOException {
    switch (opcode) {
      case Opcodes.INST -> throw new IOException("pickle of a protocol below 2");
      case Opcodes.GLOBAL ->
          stack.add(new Node(PickleUtils.readline(input) + "." + PickleUtils.readline(input)));
      case Opcodes.BINPERSID -> {} // its tuple stands for the object
      case Opcodes.STACK_GLOBAL -> {
        var name = stack.pop();
        stack.add(new Node(stack.pop() + "." + name));
      }
      case Opcodes.NEWOBJ_EX -> {
        stack.pop(); // the keyword arguments
        return super.dispatch(Opcodes.NEWOBJ);
      }
      case Opcodes.EMPTY_DICT -> stack.add(new Node("dict"));
      case Opcodes.EMPTY_LIST -> stack.add(new Node("list"));
      case Opcodes.APPEND -> append(Collections.singletonList(stack.pop()));
      case Opcodes.APPENDS -> append(stack.pop_all_since_marker());
      case Opcodes.SETITEM -> put(Arrays.asList(stack.pop(), stack.pop()).reversed());
      case Opcodes.SETITEMS -> put(stack.pop_all_since_marker());
      case Opcodes.BUILD -> {
        if (stack.pop() instanceof Node dict) {
          top().attributes.putAll(dict.items);
        }
      }
      default -> {
        return super.dispatch(opcode);
      }
    }
    return NO_RETURN_VALUE;
  }

  private Node top() {
    return (Node) stack.peek();
  }

  private void append(List<Object> elements) {
    top().elements.addAll(elements);
  }

  private void put(List<Object> pairs) {
    for (int i = 0; i < pairs.size(); i += 2) {
      top().items.put(pairs.get(i), pairs.get(i + 1));
    }
  }
}
