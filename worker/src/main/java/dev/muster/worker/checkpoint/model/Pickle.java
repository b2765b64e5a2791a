package dev.muster.worker.checkpoint.model;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * Parses a Python pickle of protocol 4 or 5 into inert data. No class is loaded and no code runs.
 * Strings become {@link String}, integers of up to 64 bits {@link Long}, all else a {@link Node}.
 */
final class Pickle {
  private static final int STOP = '.';

  private final ByteBuffer in;
  private final List<Object> stack = new ArrayList<>();
  private final Deque<Integer> marks = new ArrayDeque<>();
  private final List<Object> memo = new ArrayList<>();

  /** A Python object. Compared by identity, because pickles may have cycles. */
  static final class Node {
    /** Its class, or for a class or constant its own name, such as {@code torch.float32}. */
    final String type;

    /** The elements of a list, tuple or set. */
    final List<Object> elements = new ArrayList<>();

    /** The items of a dict. */
    final Map<Object, Object> items = new LinkedHashMap<>();

    /** Its {@code __dict__}. */
    final Map<Object, Object> attributes = new LinkedHashMap<>();

    Node(String type) {
      this.type = type;
    }
  }

  private Pickle(byte[] bytes) {
    this.in = ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN);
  }

  static Node parse(byte[] bytes) throws IOException {
    var pickle = new Pickle(bytes);
    try {
      for (int opcode = pickle.next(); opcode != STOP; opcode = pickle.next()) {
        pickle.apply(opcode);
      }
      return (Node) pickle.stack.getLast();
    } catch (RuntimeException malformed) {
      throw new IOException("malformed pickle: offset=" + pickle.in.position(), malformed);
    }
  }

  /** The comments are the opcodes' names in Python's {@code pickletools}. */
  private void apply(int opcode) throws IOException {
    switch (opcode) {
      case 0x80 -> next(); // PROTO
      case 0x95 -> in.getLong(); // FRAME
      case '(' -> marks.push(stack.size()); // MARK
      case '0' -> stack.removeLast(); // POP
      case '1' -> popMarked(); // POP_MARK
      case 0x94 -> memo.add(stack.getLast()); // MEMOIZE
      case 'h' -> stack.add(memo.get(next())); // BINGET
      case 'j' -> stack.add(memo.get(in.getInt())); // LONG_BINGET
      case 'K' -> stack.add((long) next()); // BININT1
      case 'M' -> stack.add((long) in.getChar()); // BININT2
      case 'J' -> stack.add((long) in.getInt()); // BININT
      case 0x8c -> stack.add(text(next())); // SHORT_BINUNICODE
      case 'X' -> stack.add(text(in.getInt())); // BINUNICODE
      case 'N', 0x88, 0x89 -> skipValue(0); // NONE, NEWTRUE, NEWFALSE
      case 'G' -> skipValue(Double.BYTES); // BINFLOAT
      case 0x8a -> integer(next()); // LONG1
      case 'C' -> skipValue(next()); // SHORT_BINBYTES
      case 0x8b, 'B' -> skipValue(in.getInt()); // LONG4, BINBYTES
      case 0x8d, 0x8e, 0x96 -> skipValue(in.getLong()); // BINUNICODE8, BINBYTES8, BYTEARRAY8
      case '}' -> stack.add(new Node("dict")); // EMPTY_DICT
      case ']', ')', 0x8f -> sequence(List.of()); // EMPTY_LIST, EMPTY_TUPLE, EMPTY_SET
      case 't', 0x91 -> sequence(popMarked()); // TUPLE, FROZENSET
      case 0x85, 0x86, 0x87 -> sequence(pop(opcode - 0x84)); // TUPLE1, TUPLE2, TUPLE3
      case 'a' -> append(pop(1)); // APPEND
      case 'e', 0x90 -> append(popMarked()); // APPENDS, ADDITEMS
      case 's' -> put(pop(2)); // SETITEM
      case 'u' -> put(popMarked()); // SETITEMS
      case 0x93 -> global(pop(2)); // STACK_GLOBAL
      case 'R', 0x81 -> instance(pop(2)); // REDUCE, NEWOBJ
      case 0x92 -> instance(pop(3)); // NEWOBJ_EX
      case 'b' -> build(stack.removeLast()); // BUILD
      default -> throw new IOException("unsupported pickle: opcode=" + opcode);
    }
  }

  private int next() {
    return Byte.toUnsignedInt(in.get());
  }

  private String text(int bytes) {
    var text = new String(in.array(), in.position(), bytes, StandardCharsets.UTF_8);
    in.position(in.position() + bytes);
    return text;
  }

  private void integer(int bytes) {
    if (bytes > Long.BYTES) {
      skipValue(bytes);
      return;
    }
    long value = 0;
    for (int i = 0; i < bytes; i++) {
      value |= (long) (i < bytes - 1 ? next() : in.get()) << Byte.SIZE * i; // the last has the sign
    }
    stack.add(value);
  }

  private void skipValue(long bytes) {
    in.position(in.position() + Math.toIntExact(bytes < 0 ? in.limit() : bytes));
    stack.add(new Node("value"));
  }

  private List<Object> pop(int count) {
    var top = stack.subList(stack.size() - count, stack.size());
    var popped = List.copyOf(top);
    top.clear();
    return popped;
  }

  private List<Object> popMarked() {
    return pop(stack.size() - marks.pop());
  }

  private Node top() {
    return (Node) stack.getLast();
  }

  private void sequence(List<Object> elements) {
    stack.add(new Node("sequence"));
    append(elements);
  }

  private void append(List<Object> elements) {
    top().elements.addAll(elements);
  }

  private void put(List<Object> pairs) {
    for (int i = 0; i < pairs.size(); i += 2) {
      top().items.put(pairs.get(i), pairs.get(i + 1));
    }
  }

  private void global(List<Object> moduleAndName) {
    stack.add(new Node(moduleAndName.getFirst() + "." + moduleAndName.getLast()));
  }

  private void instance(List<Object> typeAndArguments) {
    stack.add(new Node(((Node) typeAndArguments.getFirst()).type));
  }

  private void build(Object state) {
    if (state instanceof Node dict) {
      top().attributes.putAll(dict.items);
    }
  }
}
