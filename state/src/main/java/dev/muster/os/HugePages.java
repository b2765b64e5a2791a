package dev.muster.os;

import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.MemorySegment;
import java.lang.invoke.MethodHandle;

/**
 * Private memory in transparent huge pages, where Linux grants them. An arena's own memory cannot
 * get them, because Java fills that memory with zeros before any advice can be given. Any thread.
 */
public final class HugePages {
  private static final int READ_WRITE = 3; // PROT_READ | PROT_WRITE
  private static final int PRIVATE_ANONYMOUS = 0x22; // MAP_PRIVATE | MAP_ANONYMOUS
  private static final int HUGE = 14; // MADV_HUGEPAGE
  private static final long FAILED = -1; // MAP_FAILED

  private static final MethodHandle MAP =
      Posix.function(
          "mmap",
          FunctionDescriptor.of(
              JAVA_LONG, JAVA_LONG, JAVA_LONG, JAVA_INT, JAVA_INT, JAVA_INT, JAVA_LONG));
  private static final MethodHandle ADVISE =
      Posix.function("madvise", FunctionDescriptor.of(JAVA_INT, JAVA_LONG, JAVA_LONG, JAVA_INT));
  private static final MethodHandle UNMAP =
      Posix.function("munmap", FunctionDescriptor.of(JAVA_INT, JAVA_LONG, JAVA_LONG));

  private HugePages() {}

  /**
   * Returns memory that lives as long as the arena, at an address that is a multiple of its size.
   *
   * @param bytes a multiple of 2 MiB
   */
  public static MemorySegment allocate(long bytes, Arena arena) {
    long mappedBytes = 2 * bytes; // pages that only serve the alignment are never touched
    long mapped = map(mappedBytes);
    if (mapped == FAILED) {
      throw new OutOfMemoryError("cannot map memory: bytes=" + mappedBytes);
    }
    return MemorySegment.ofAddress(Math.ceilDiv(mapped, bytes) * bytes)
        .reinterpret(bytes, arena, _ -> unmap(mapped, mappedBytes));
  }

  private static long map(long bytes) {
    try {
      long address = (long) MAP.invokeExact(0L, bytes, READ_WRITE, PRIVATE_ANONYMOUS, -1, 0L);
      int ignored = (int) ADVISE.invokeExact(address, bytes, HUGE);
      return address;
    } catch (Throwable e) {
      throw new IllegalStateException("mmap failed: bytes=" + bytes, e);
    }
  }

  private static void unmap(long address, long bytes) {
    try {
      int ignored = (int) UNMAP.invokeExact(address, bytes);
    } catch (Throwable e) {
      throw new IllegalStateException("munmap failed: bytes=" + bytes, e);
    }
  }
}
