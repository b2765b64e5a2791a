package dev.muster.os;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_BYTE;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.invoke.MethodHandle;
import java.math.BigInteger;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.BitSet;

/**
 * Keeps a platform thread on the CPUs next to a PCI device until it is closed. Linux takes a page
 * from the NUMA node of the thread that first writes it, as long as that node has free pages. A
 * memory policy would do the same, but containers refuse {@code mbind} without a capability.
 */
public final class NearDevice implements AutoCloseable {
  private static final Path DEVICES = Path.of("/sys/bus/pci/devices");
  private static final int MASK_BYTES = 1024;

  private static final class Affinity {
    static final FunctionDescriptor TYPE =
        FunctionDescriptor.of(JAVA_INT, JAVA_INT, JAVA_LONG, ADDRESS);
    static final MethodHandle GET = Posix.function("sched_getaffinity", TYPE);
    static final MethodHandle SET = Posix.function("sched_setaffinity", TYPE);
  }

  private final BitSet former; // null: the thread was not moved

  private NearDevice(BitSet former) {
    this.former = former;
  }

  /**
   * Moves the calling thread, unless the device is unknown or the thread may use none of its CPUs.
   *
   * @param address such as {@code 0000:3b:00.0}; may be null
   */
  public static NearDevice of(String address) {
    return of(DEVICES, address);
  }

  static NearDevice of(Path devices, String address) {
    if (address == null || !address.matches("[0-9a-f]+:[0-9a-f]+:[0-9a-f]+\\.[0-7]")) {
      return new NearDevice(null);
    }
    try {
      var text = Files.readString(devices.resolve(address).resolve("local_cpus"));
      var near = new BigInteger(text.strip().replace(",", ""), 16);
      var allowed = call(Affinity.GET, new BitSet());
      var both = new BitSet();
      allowed.stream().filter(near::testBit).forEach(both::set);
      if (both.isEmpty() || both.equals(allowed)) {
        return new NearDevice(null);
      }
      call(Affinity.SET, both);
      return new NearDevice(allowed);
    } catch (IOException withoutSysfs) {
      return new NearDevice(null);
    }
  }

  /** Returns the mask as the call has left it. */
  private static BitSet call(MethodHandle function, BitSet cpus) {
    try (var arena = Arena.ofConfined()) {
      var mask = arena.allocate(MASK_BYTES, Long.BYTES);
      mask.asByteBuffer().put(cpus.toByteArray());
      int ignored = (int) function.invokeExact(0, (long) MASK_BYTES, mask);
      return BitSet.valueOf(mask.toArray(JAVA_BYTE));
    } catch (Throwable e) {
      throw new IllegalStateException("cannot read or set the CPUs of a thread", e);
    }
  }

  @Override
  public void close() {
    if (former != null) {
      call(Affinity.SET, former);
    }
  }
}
