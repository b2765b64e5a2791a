package dev.muster.os;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;
import static java.lang.foreign.ValueLayout.JAVA_SHORT;

import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.invoke.MethodHandle;

/** Waits for the exit of a process that is not a child, for which the JDK would poll. */
public final class ProcessExit {
  private static final long PIDFD_OPEN = 434; // on all architectures, from Linux 5.3 on
  private static final short POLLIN = 1;
  private static final int POLLFD_BYTES = 8;

  private static final MethodHandle CALL =
      Posix.function("syscall", FunctionDescriptor.of(JAVA_LONG, JAVA_LONG, JAVA_LONG, JAVA_LONG));
  private static final MethodHandle POLL =
      Posix.function("poll", FunctionDescriptor.of(JAVA_INT, ADDRESS, JAVA_LONG, JAVA_INT));
  private static final MethodHandle CLOSE =
      Posix.function("close", FunctionDescriptor.ofVoid(JAVA_INT));

  private ProcessExit() {}

  /**
   * Returns true once the process has exited. Returns false after the timeout or a signal, and at
   * once if the kernel cannot watch that process.
   */
  public static boolean await(long pid, int timeoutMs) {
    try (var arena = Arena.ofConfined()) {
      int descriptor = (int) (long) CALL.invokeExact(PIDFD_OPEN, pid, 0L);
      if (descriptor < 0) {
        return false;
      }
      var request = arena.allocate(POLLFD_BYTES, Integer.BYTES);
      request.set(JAVA_INT, 0, descriptor);
      request.set(JAVA_SHORT, Integer.BYTES, POLLIN);
      int ready = (int) POLL.invokeExact(request, 1L, timeoutMs);
      CLOSE.invokeExact(descriptor);
      return ready > 0;
    } catch (Throwable e) {
      throw new IllegalStateException("cannot wait for a process: pid=" + pid, e);
    }
  }
}
