package dev.muster.os;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import dev.muster.collectives.shared.Futex;
import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.invoke.MethodHandle;
import java.nio.file.Path;

/** What Java lacks of libc. Any thread. */
public final class Posix {
  public static final int SIGKILL = 9;
  public static final int SIGTERM = 15;

  private static final long NOBODY = Integer.MAX_VALUE; // above the greatest number of a process
  private static final int LAST = 19; // the lowest priority, setpriority(2)
  private static final int ONE = 0; // PRIO_PROCESS; Linux takes the number of a thread, too

  private static final int GROUP = 1; // PRIO_PGRP
  private static final MethodHandle KILL =
      function("kill", FunctionDescriptor.of(JAVA_INT, JAVA_INT, JAVA_INT));
  private static final MethodHandle GET_PRIORITY =
      function("getpriority", FunctionDescriptor.of(JAVA_INT, JAVA_INT, JAVA_INT));
  private static final MethodHandle SET_PRIORITY =
      function("setpriority", FunctionDescriptor.of(JAVA_INT, JAVA_INT, JAVA_INT, JAVA_INT));

  private static final int SET_CHILD_SUBREAPER = 36;
  private static final int ALL = 0; // P_ALL
  private static final int WITHOUT_TAKING = 0x01000005; // WNOHANG, WEXITED, WNOWAIT
  private static final int NOTICE_BYTES = 128; // siginfo_t
  private static final int NOTICE_PID = 16;
  private static final int UNKNOWN_END = 255;

  /** Linked when ranks are forked, which few agents do. */
  private static final class Orphaned {
    static final MethodHandle CONTROL =
        function(
            "prctl",
            FunctionDescriptor.of(JAVA_INT, JAVA_INT, JAVA_LONG, JAVA_LONG, JAVA_LONG, JAVA_LONG));
    static final MethodHandle WAIT_FOR =
        function("waitpid", FunctionDescriptor.of(JAVA_INT, JAVA_INT, ADDRESS, JAVA_INT));
    static final MethodHandle LOOK =
        function("waitid", FunctionDescriptor.of(JAVA_INT, JAVA_INT, JAVA_INT, ADDRESS, JAVA_INT));
  }

  /** Linked on a network file system. By number, because glibc has statx only since 2.28. */
  private static final class Statx {
    static final long NUMBER =
        switch (System.getProperty("os.arch")) {
          case "amd64" -> 332;
          case "aarch64", "riscv64" -> 291;
          default -> -1;
        };
    static final long WORKING_DIRECTORY = -100; // AT_FDCWD
    static final long FORCE_SYNC = 0x2000;
    static final long BASIC_STATS = 0x7ff;
    static final int BYTES = 256;
    static final MethodHandle CALL =
        function(
            "syscall",
            FunctionDescriptor.of(
                JAVA_LONG, JAVA_LONG, JAVA_LONG, ADDRESS, JAVA_LONG, JAVA_LONG, ADDRESS));
  }

  /** Linked when the first large file is written. */
  private static final class Allocation {
    static final int FOR_WRITING = 0x80001; // O_WRONLY | O_CLOEXEC
    static final MethodHandle OPEN =
        function("open", FunctionDescriptor.of(JAVA_INT, ADDRESS, JAVA_INT));
    static final MethodHandle ALLOCATE =
        function(
            "fallocate", FunctionDescriptor.of(JAVA_INT, JAVA_INT, JAVA_INT, JAVA_LONG, JAVA_LONG));
    static final MethodHandle CLOSE = function("close", FunctionDescriptor.of(JAVA_INT, JAVA_INT));
  }

  private Posix() {}

  static MethodHandle function(String name, FunctionDescriptor type) {
    var linker = Linker.nativeLinker();
    return linker.downcallHandle(linker.defaultLookup().findOrThrow(name), type);
  }

  /** Links what is above, which takes 100 ms and more: not when the first worker hangs. */
  public static void link() {
    call((int) ProcessHandle.current().pid(), 0); // signal 0 only asks
    lowerPriority(NOBODY);
    Futex.warmUp();
  }

  /**
   * @return whether there was anything to signal that we may signal
   */
  public static boolean kill(long pid, int signal) {
    if (pid <= 1) {
      throw new IllegalArgumentException(
          "refusing to signal: pid=" + pid); // 0, -1 and init mean everybody
    }
    return call((int) pid, signal);
  }

  /** Fetches a file's attributes from its server, whatever is cached. Returns whether it did. */
  public static boolean revalidate(Path file) {
    try (var arena = Arena.ofConfined()) {
      return (long)
              Statx.CALL.invokeExact(
                  Statx.NUMBER,
                  Statx.WORKING_DIRECTORY,
                  arena.allocateFrom(file.toString()),
                  Statx.FORCE_SYNC,
                  Statx.BASIC_STATS,
                  arena.allocate(Statx.BYTES, Long.BYTES))
          == 0;
    } catch (Throwable e) {
      throw new IllegalStateException("statx failed: file=" + file, e);
    }
  }

  /** Gives a file its size and its blocks, as far as its file system can. */
  public static void preallocate(Path file, long bytes) {
    try (var arena = Arena.ofConfined()) {
      var name = arena.allocateFrom(file.toString());
      int descriptor = (int) Allocation.OPEN.invokeExact(name, Allocation.FOR_WRITING);
      if (descriptor >= 0) {
        int ignored = (int) Allocation.ALLOCATE.invokeExact(descriptor, 0, 0L, bytes);
        ignored = (int) Allocation.CLOSE.invokeExact(descriptor);
      }
    } catch (Throwable e) {
      throw new IllegalStateException("fallocate failed: file=" + file, e);
    }
  }

  /** Signals every process of a group. */
  public static boolean killGroup(long group, int signal) {
    if (group <= 1) {
      throw new IllegalArgumentException("refusing to signal: group=" + group);
    }
    return call((int) -group, signal);
  }

  private static boolean call(int pid, int signal) {
    try {
      return (int) KILL.invokeExact(pid, signal) == 0;
    } catch (Throwable e) {
      throw new IllegalStateException("kill failed: pid=" + pid + " signal=" + signal, e);
    }
  }

  /** Gives a thread, named by its kernel thread id, the lowest priority. */
  public static void lowerPriority(long thread) {
    setPriority(thread, LAST);
  }

  /** Sets the nice value of a thread, as far as the system allows it. */
  public static void setPriority(long thread, int nice) {
    try {
      int ignored = (int) SET_PRIORITY.invokeExact(ONE, (int) thread, nice);
    } catch (Throwable e) {
      throw new IllegalStateException("setpriority failed: thread=" + thread, e);
    }
  }

  /** Sets the nice value of all threads of a process group, as far as the system allows it. */
  public static void setGroupPriority(long group, int nice) {
    try {
      int ignored = (int) SET_PRIORITY.invokeExact(GROUP, (int) group, nice);
    } catch (Throwable e) {
      throw new IllegalStateException("setpriority failed: group=" + group, e);
    }
  }

  /** Returns the nice value of a living thread; 0 names the calling one. */
  public static int priority(long thread) {
    try {
      return (int) GET_PRIORITY.invokeExact(ONE, (int) thread);
    } catch (Throwable e) {
      throw new IllegalStateException("getpriority failed: thread=" + thread, e);
    }
  }

  /** Ends this process at once, _exit(2). */
  public static void exit(int code) {
    try {
      function("_exit", FunctionDescriptor.ofVoid(JAVA_INT)).invokeExact(code);
    } catch (Throwable e) {
      throw new IllegalStateException("_exit failed", e);
    }
  }

  /** Whose parent ends below this process gets this one. */
  public static boolean becomeSubreaper() {
    try {
      return (int) Orphaned.CONTROL.invokeExact(SET_CHILD_SUBREAPER, 1L, 0L, 0L, 0L) == 0;
    } catch (Throwable e) {
      throw new IllegalStateException("prctl failed", e);
    }
  }

  /**
   * Waits for a child that Java did not start to end, and reaps it.
   *
   * @return as {@link Process#exitValue()}; 255 if the child was reaped elsewhere
   */
  public static int waitFor(long pid) {
    try (var arena = Arena.ofConfined()) {
      var status = arena.allocate(JAVA_INT);
      int ended;
      do { // a signal may interrupt it
        ended = (int) Orphaned.WAIT_FOR.invokeExact((int) pid, status, 0);
      } while (ended < 0 && ProcessStat.of(pid).isPresent());
      int word = status.get(JAVA_INT, 0);
      int signal = word & 0x7f;
      return ended < 0 ? UNKNOWN_END : signal == 0 ? word >> 8 & 0xff : 128 + signal;
    } catch (Throwable e) {
      throw new IllegalStateException("waitpid failed: pid=" + pid, e);
    }
  }

  /** Returns whether a child has ended and has not been reaped yet. */
  public static boolean anyEnded() {
    try (var arena = Arena.ofConfined()) {
      var notice = arena.allocate(NOTICE_BYTES, 8);
      return (int) Orphaned.LOOK.invokeExact(ALL, 0, notice, WITHOUT_TAKING) == 0
          && notice.get(JAVA_INT, NOTICE_PID) != 0;
    } catch (Throwable e) {
      throw new IllegalStateException("waitid failed", e);
    }
  }
}
