package dev.muster.worker.host;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import dev.muster.worker.agent.GpuMemory;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemoryLayout;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.SymbolLookup;
import java.lang.invoke.MethodHandle;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.LongPredicate;
import java.util.function.ObjIntConsumer;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * NVIDIA's management library, which needs no privileges and creates no CUDA context. Constants and
 * layouts are those of nvml.h. Any call may block while the driver is in trouble.
 */
final class Nvml implements AutoCloseable {
  static final String LIBRARY = "libnvidia-ml.so.1";

  private static final int SUCCESS = 0;
  private static final int FUNCTION_NOT_FOUND = 13;
  private static final int UUID_BYTES = 96;
  private static final long XID_EVENT = 8;
  private static final int EVENTS_AT_ONCE = 1_000; // a broken program can raise them without end
  private static final int PROCESSES_MAX = 1_024;
  private static final int EXCLUSIVE_PROCESS = 3;
  private static final int RECOVERY_ACTION = 230;
  private static final Set<Integer> RESET_OR_REBOOT = Set.of(1, 2);

  private final SymbolLookup library;
  private final Map<String, Optional<MethodHandle>> functions = new ConcurrentHashMap<>();
  private final Map<String, MemorySegment> devices = new HashMap<>(); // by UUID
  private MemorySegment events; // null unless Xids are watched

  /** Loads the library, and finds the GPUs that this process may use. */
  Nvml(String name) throws IOException {
    try {
      library = SymbolLookup.libraryLookup(name, Arena.global());
    } catch (IllegalArgumentException missing) {
      throw new IOException("cannot load " + name, missing);
    }
    require("nvmlInit_v2");
    try (var arena = Arena.ofConfined()) {
      var count = arena.allocate(JAVA_INT);
      var device = arena.allocate(ADDRESS);
      var uuid = arena.allocate(UUID_BYTES);
      require("nvmlDeviceGetCount_v2", count);
      for (int index = 0; index < count.get(JAVA_INT, 0); index++) {
        if (succeeds("nvmlDeviceGetHandleByIndex_v2", index, device)
            && succeeds("nvmlDeviceGetUUID", device.get(ADDRESS, 0), uuid, UUID_BYTES)) {
          devices.put(uuid.getString(0), device.get(ADDRESS, 0));
        }
      }
    }
  }

  Set<String> uuids() {
    return devices.keySet();
  }

  /** Empty if the GPU does not report it, as with MIG or an integrated GPU. Any thread. */
  Optional<GpuMemory> memory(String uuid) {
    var device = devices.get(uuid);
    try (var arena = Arena.ofConfined()) {
      var memory = arena.allocate(JAVA_LONG, 3); // total, free, used
      if (device == null || !succeeds("nvmlDeviceGetMemoryInfo", device, memory)) {
        return Optional.empty();
      }
      var mode = arena.allocate(JAVA_INT);
      boolean exclusive =
          succeeds("nvmlDeviceGetComputeMode", device, mode)
              && mode.get(JAVA_INT, 0) == EXCLUSIVE_PROCESS;
      return Optional.of(
          new GpuMemory(
              memory.getAtIndex(JAVA_LONG, 2), memory.getAtIndex(JAVA_LONG, 1), exclusive));
    }
  }

  /** Adds up the memory of the processes with these pids; 0 if it is not reported. Any thread. */
  long bytesOf(String uuid, LongPredicate pids) {
    var device = devices.get(uuid);
    try (var arena = Arena.ofConfined()) {
      var count = arena.allocateFrom(JAVA_INT, PROCESSES_MAX);
      var list = arena.allocate(JAVA_LONG, 2 * PROCESSES_MAX); // pid, and bytes or -1
      if (device == null
          || !succeeds("nvmlDeviceGetComputeRunningProcesses", device, count, list)) {
        return 0;
      }
      return IntStream.range(0, count.get(JAVA_INT, 0))
          .filter(n -> pids.test(list.getAtIndex(JAVA_INT, 4L * n)))
          .mapToLong(n -> Math.max(0, list.getAtIndex(JAVA_LONG, 2L * n + 1)))
          .sum();
    }
  }

  /**
   * Returns the UUIDs of the GPUs on which more than {@code most} processes compute. Any thread.
   */
  Set<String> withMoreProcesses(int most) {
    try (var arena = Arena.ofConfined()) {
      var count = arena.allocate(JAVA_INT);
      var list = arena.allocate(JAVA_LONG, 2 * PROCESSES_MAX);
      var found = new HashSet<String>();
      devices.forEach((uuid, device) -> {
        count.set(JAVA_INT, 0, PROCESSES_MAX);
        if (succeeds("nvmlDeviceGetComputeRunningProcesses", device, count, list)
            && count.get(JAVA_INT, 0) > most) {
          found.add(uuid);
        }
      });
      return found;
    }
  }

  /** Whether the driver knows of bad memory that is still in use, or asks for a reset. */
  boolean needsRepair(String uuid) {
    var device = devices.get(uuid);
    if (device == null) {
      return false;
    }
    try (var arena = Arena.ofConfined()) {
      var flag = arena.allocate(JAVA_INT);
      var unused = arena.allocate(JAVA_INT);
      var field = arena.allocate(JAVA_LONG, 5); // the id at byte 0, an error at 28, the value at 32
      field.set(JAVA_INT, 0, RECOVERY_ACTION);
      return succeeds("nvmlDeviceGetRetiredPagesPendingStatus", device, flag)
              && flag.get(JAVA_INT, 0) != 0
          || succeeds("nvmlDeviceGetRemappedRows", device, unused, unused, unused, flag)
              && flag.get(JAVA_INT, 0) != 0
          || succeeds("nvmlDeviceGetFieldValues", device, 1, field)
              && field.get(JAVA_INT, 28) == SUCCESS
              && RESET_OR_REBOOT.contains(field.get(JAVA_INT, 32));
    }
  }

  /**
   * Collects Xids from now on.
   *
   * @throws IOException if a GPU refuses; the others are still watched
   */
  void watchXids() throws IOException {
    if (devices.isEmpty()) {
      throw new IOException("NVML lists no GPU");
    }
    try (var arena = Arena.ofConfined()) {
      var set = arena.allocate(ADDRESS);
      require("nvmlEventSetCreate", set);
      events = set.get(ADDRESS, 0);
    }
    int error = SUCCESS;
    for (var device : devices.values()) {
      error = Math.max(error, call("nvmlDeviceRegisterEvents", device, XID_EVENT, events));
    }
    check("nvmlDeviceRegisterEvents", error);
  }

  /** Passes on the UUID and number of each Xid since the last call. */
  void drainXids(ObjIntConsumer<String> xids) {
    try (var arena = Arena.ofConfined()) {
      var event = arena.allocate(JAVA_LONG, 4); // device, type, Xid, MIG instances
      int left = events == null ? 0 : EVENTS_AT_ONCE;
      while (left-- > 0 && succeeds("nvmlEventSetWait_v2", events, event, 1)) {
        devices.forEach((uuid, device) -> {
          if (device.equals(event.get(ADDRESS, 0))) {
            xids.accept(uuid, (int) event.getAtIndex(JAVA_LONG, 2));
          }
        });
      }
    }
  }

  @Override
  public void close() {
    if (events != null) {
      call("nvmlEventSetFree", events);
    }
    call("nvmlShutdown");
  }

  private void require(String function, Object... arguments) throws IOException {
    check(function, call(function, arguments));
  }

  private static void check(String function, int error) throws IOException {
    if (error != SUCCESS) {
      String meaning =
          switch (error) {
            case 3 -> "not supported";
            case 4, 17 -> "no permission";
            case 9 -> "the driver is not loaded";
            case 18 -> "driver and library differ in version";
            default -> "error " + error;
          };
      throw new IOException(function + ": " + meaning);
    }
  }

  private boolean succeeds(String function, Object... arguments) {
    return call(function, arguments) == SUCCESS;
  }

  private int call(String function, Object... arguments) {
    var handle = functions.computeIfAbsent(function, name -> link(name, arguments));
    try {
      return handle.isEmpty()
          ? FUNCTION_NOT_FOUND
          : (int) handle.get().invokeWithArguments(arguments);
    } catch (Throwable e) {
      throw new IllegalStateException("cannot call " + function, e);
    }
  }

  private Optional<MethodHandle> link(String function, Object[] arguments) {
    var layouts = Stream.of(arguments).map(Nvml::layout).toArray(MemoryLayout[]::new);
    var type = FunctionDescriptor.of(JAVA_INT, layouts);
    return library.find(function).map(at -> Linker.nativeLinker().downcallHandle(at, type));
  }

  private static MemoryLayout layout(Object argument) {
    return argument instanceof Integer ? JAVA_INT : argument instanceof Long ? JAVA_LONG : ADDRESS;
  }
}
