package dev.muster.worker.gang.line;

import java.io.BufferedInputStream;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.InvalidClassException;
import java.io.ObjectInputFilter;
import java.io.ObjectInputStream;
import java.io.ObjectOutputStream;
import java.io.OutputStream;
import java.io.Serializable;
import java.lang.invoke.SerializedLambda;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.atomic.AtomicReference;

/**
 * Users' values on their way to another process of the same program: numbers, text, dates, arrays,
 * collections, serializable records, enums and code. No other class is written or read. Small ones
 * are bytes in a message, large ones a file in shared memory. Any thread.
 */
public final class Values {
  private static final int BUFFER_BYTES = 64 << 10;
  private static final int DEPTH_MAX = 500;
  private static final Set<String> PLAIN =
      Set.of(
          "java.lang.Object",
          "java.lang.String",
          "java.lang.Number",
          "java.lang.Boolean",
          "java.lang.Character",
          "java.lang.Byte",
          "java.lang.Short",
          "java.lang.Integer",
          "java.lang.Long",
          "java.lang.Float",
          "java.lang.Double",
          "java.math.BigInteger",
          "java.math.BigDecimal",
          "java.util.UUID",
          "java.util.BitSet",
          "java.util.EnumSet$SerializationProxy",
          "java.util.CollSer"); // what List.of and its kin are written as

  private final Class<? extends Serializable> code;

  /**
   * For one kind of code.
   *
   * @param code an interface whose lambdas and classes travel, too
   */
  public Values(Class<? extends Serializable> code) {
    this.code = code;
  }

  /**
   * Writes a value.
   *
   * @param file to be made if the value is large
   * @param bytesMax the largest size of a value that is returned instead of written to the file
   * @return the value; of no length: it is in the file
   * @throws IOException it cannot travel, or is too large; the message says why
   */
  public byte[] write(Object value, Path file, int bytesMax) throws IOException {
    try (var bytes = new SpillingOutput(file, bytesMax)) {
      try (var out = new Writer(bytes)) {
        out.writeObject(value);
      }
      return bytes.kept();
    }
  }

  /** Reads what {@link #write} returned, with the same file. */
  public Object read(byte[] value, Path file) throws IOException {
    long bytes = value.length == 0 ? Files.size(file) : value.length;
    var refused = new AtomicReference<ObjectInputFilter.FilterInfo>();
    try (InputStream source =
            value.length == 0 ? Files.newInputStream(file) : new ByteArrayInputStream(value);
        var in = new ObjectInputStream(new BufferedInputStream(source, BUFFER_BYTES))) {
      in.setObjectInputFilter(info -> check(info, bytes, refused));
      return in.readObject();
    } catch (ClassNotFoundException e) {
      throw new IOException("the class path of the other process has more: " + e.getMessage(), e);
    } catch (InvalidClassException e) {
      throw new IOException("refused to read a value: " + reason(refused.get(), e), e);
    }
  }

  private static String reason(ObjectInputFilter.FilterInfo refused, InvalidClassException e) {
    return refused == null
        ? e.getMessage()
        : "class=%s length=%d depth=%d"
            .formatted(refused.serialClass(), refused.arrayLength(), refused.depth());
  }

  /** A length takes memory before the elements have come. */
  private ObjectInputFilter.Status check(
      ObjectInputFilter.FilterInfo info,
      long bytes,
      AtomicReference<ObjectInputFilter.FilterInfo> refused) {
    boolean bounded = info.depth() <= DEPTH_MAX && info.arrayLength() <= 64 + 4 * bytes;
    if (bounded && (info.serialClass() == null || travels(info.serialClass()))) {
      return ObjectInputFilter.Status.ALLOWED;
    }
    refused.set(info);
    return ObjectInputFilter.Status.REJECTED;
  }

  private boolean travels(Class<?> type) {
    if (type.isArray()) {
      return type.componentType().isInterface() || travels(type.componentType());
    }
    return type.isPrimitive()
        || type.isRecord()
        || Enum.class.isAssignableFrom(type)
        || PLAIN.contains(type.getName())
        || type.getPackageName().equals("java.time")
        || type.getPackageName().equals("java.util")
            && (Collection.class.isAssignableFrom(type) || Map.class.isAssignableFrom(type))
        || code.isAssignableFrom(type);
  }

  private final class Writer extends ObjectOutputStream {
    private boolean refused;

    private Writer(OutputStream out) throws IOException {
      super(out);
      enableReplaceObject(true);
    }

    @Override
    protected Object replaceObject(Object value) throws IOException {
      if (refused) {
        return value; // the exception, which Java writes for a reader that there is not
      }
      if (value instanceof SerializedLambda lambda
          && lambda.getFunctionalInterfaceClass().equals(code.getName().replace('.', '/'))) {
        return Lambda.of(lambda);
      }
      if (value instanceof List<?> part && !(value instanceof Serializable)) {
        return new ArrayList<>(part); // subList, which would write all of its list
      }
      refused = !(value instanceof Serializable) || !travels(value.getClass());
      if (refused) {
        throw new IOException(
            "a "
                + value.getClass().getName()
                + " cannot travel to another process; numbers, text, arrays, collections, enums and"
                + " serializable records can");
      }
      return value;
    }
  }
}
