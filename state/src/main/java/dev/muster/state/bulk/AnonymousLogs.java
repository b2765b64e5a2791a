package dev.muster.state.bulk;

import static io.aeron.logbuffer.LogBufferDescriptor.LOG_META_DATA_LENGTH;
import static io.aeron.logbuffer.LogBufferDescriptor.PARTITION_COUNT;
import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;
import static java.nio.file.StandardOpenOption.READ;
import static java.nio.file.StandardOpenOption.WRITE;

import io.aeron.driver.MediaDriver;
import io.aeron.driver.buffer.LogFactory;
import io.aeron.driver.buffer.RawLog;
import io.aeron.logbuffer.LogBufferDescriptor;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.SymbolLookup;
import java.lang.invoke.MethodHandle;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.MappedByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Map;
import org.agrona.BufferUtil;
import org.agrona.concurrent.UnsafeBuffer;

/**
 * Keeps the log buffers of Aeron's streams in anonymous memory (memfd_create(2)) instead of files.
 * They take no room in /dev/shm, where the snapshots are, and the kernel frees them when the
 * process dies. The client is in the same process, and maps them through {@code /proc/self/fd}.
 */
final class AnonymousLogs implements LogFactory {
  private static final long MFD_CLOEXEC = 1;

  /** The system call by architecture, because glibc has no function for it before 2.27. */
  private static final Map<String, Long> MEMFD_CREATE =
      Map.of("amd64", 319L, "aarch64", 279L, "riscv64", 279L);

  private final MethodHandle syscall;
  private final MethodHandle close;
  private final int pageBytes;

  /** Fails where the kernel refuses the call, so that TCP takes over before any transfer. */
  AnonymousLogs(int pageBytes, SymbolLookup libc) {
    var linker = Linker.nativeLinker();
    this.syscall =
        linker.downcallHandle(
            libc.findOrThrow("syscall"),
            FunctionDescriptor.of(JAVA_LONG, JAVA_LONG, ADDRESS, JAVA_LONG),
            Linker.Option.firstVariadicArg(1));
    this.close =
        linker.downcallHandle(libc.findOrThrow("close"), FunctionDescriptor.of(JAVA_INT, JAVA_INT));
    this.pageBytes = pageBytes;
    closeFile(createFile());
  }

  /** Makes a driver that is not launched yet use such logs. Aeron's setter is not public. */
  static void use(MediaDriver.Context context) {
    try {
      var setter = MediaDriver.Context.class.getDeclaredMethod("logFactory", LogFactory.class);
      setter.setAccessible(true);
      setter.invoke(
          context,
          new AnonymousLogs(context.filePageSize(), Linker.nativeLinker().defaultLookup()));
    } catch (ReflectiveOperationException e) {
      throw new IllegalStateException("this version of Aeron takes no log factory", e);
    }
  }

  @Override
  public RawLog newPublication(long correlationId, int termBytes, boolean sparse) {
    return newImage(correlationId, termBytes, sparse);
  }

  @Override
  public RawLog newImage(long correlationId, int termBytes, boolean sparse) {
    int descriptor = createFile();
    try (var file = FileChannel.open(Path.of(path(descriptor)), READ, WRITE)) {
      long bytes = LogBufferDescriptor.computeLogLength(termBytes, pageBytes);
      return new Log(descriptor, termBytes, file.map(FileChannel.MapMode.READ_WRITE, 0, bytes));
    } catch (IOException e) {
      closeFile(descriptor);
      throw new UncheckedIOException(e);
    }
  }

  private static String path(int descriptor) {
    return "/proc/self/fd/" + descriptor;
  }

  private int createFile() {
    long number = MEMFD_CREATE.getOrDefault(System.getProperty("os.arch"), -1L); // -1: ENOSYS
    int descriptor;
    try (var arena = Arena.ofConfined()) {
      descriptor =
          (int) (long) syscall.invokeExact(number, arena.allocateFrom("muster-aeron"), MFD_CLOEXEC);
    } catch (Throwable e) {
      throw new IllegalStateException("cannot call memfd_create", e);
    }
    if (descriptor < 0) {
      throw new IllegalStateException(
          "memfd_create failed; it needs Linux 3.17 and room in the limit of open files");
    }
    return descriptor;
  }

  private void closeFile(int descriptor) {
    try {
      int _ = (int) close.invokeExact(descriptor);
    } catch (Throwable e) {
      throw new IllegalStateException("cannot call close", e);
    }
  }

  @Override
  public void close() {}

  /** The terms of one stream, followed by its metadata. */
  private final class Log implements RawLog {
    private final int descriptor;
    private final int termBytes;
    private final UnsafeBuffer[] terms = new UnsafeBuffer[PARTITION_COUNT];
    private final UnsafeBuffer metaData;
    private MappedByteBuffer memory; // null once it is freed

    Log(int descriptor, int termBytes, MappedByteBuffer memory) {
      this.descriptor = descriptor;
      this.termBytes = termBytes;
      this.memory = memory;
      memory.order(ByteOrder.LITTLE_ENDIAN);
      Arrays.setAll(terms, term -> new UnsafeBuffer(memory, term * termBytes, termBytes));
      metaData =
          new UnsafeBuffer(memory, memory.capacity() - LOG_META_DATA_LENGTH, LOG_META_DATA_LENGTH);
    }

    @Override
    public int termLength() {
      return termBytes;
    }

    @Override
    public UnsafeBuffer[] termBuffers() {
      return terms;
    }

    @Override
    public UnsafeBuffer metaData() {
      return metaData;
    }

    @Override
    public ByteBuffer[] sliceTerms() {
      var slices = new ByteBuffer[PARTITION_COUNT];
      Arrays.setAll(slices, term -> memory.slice(term * termBytes, termBytes));
      return slices;
    }

    @Override
    public String fileName() {
      return path(descriptor);
    }

    @Override
    public boolean free() {
      if (memory != null) {
        metaData.wrap(0, 0);
        for (var term : terms) {
          term.wrap(0, 0);
        }
        BufferUtil.free(memory);
        memory = null;
        closeFile(descriptor);
      }
      return true;
    }

    @Override
    public void close() {
      free();
    }
  }
}
