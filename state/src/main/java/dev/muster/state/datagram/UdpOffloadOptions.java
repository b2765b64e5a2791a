package dev.muster.state.datagram;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.invoke.MethodHandle;
import java.nio.channels.DatagramChannel;
import org.agrona.UnsafeApi;

/**
 * The two options of a UDP socket (udp(7)) that save system calls: one write sends many datagrams,
 * and one read gets many datagrams. The JDK has neither option. Any thread.
 */
final class UdpOffloadOptions {
  private static final int SOL_UDP = 17;
  private static final int UDP_SEGMENT = 103;
  private static final int UDP_GRO = 104;

  /** Null where there is no such call, or native access is not permitted. */
  private static final MethodHandle SET = link();

  private UdpOffloadOptions() {}

  private static MethodHandle link() {
    if (!"Linux".equals(System.getProperty("os.name"))) {
      return null;
    }
    try {
      var linker = Linker.nativeLinker();
      var type = FunctionDescriptor.of(JAVA_INT, JAVA_INT, JAVA_INT, JAVA_INT, ADDRESS, JAVA_INT);
      return linker
          .defaultLookup()
          .find("setsockopt")
          .map(f -> linker.downcallHandle(f, type))
          .orElse(null);
    } catch (RuntimeException e) {
      return null;
    }
  }

  /** Whether this kernel, this JDK and this process support both options. */
  static boolean supported() {
    try (var socket = DatagramChannel.open()) {
      return cut(socket, 1024) && join(socket);
    } catch (IOException e) {
      return false;
    }
  }

  /**
   * Has each write split into datagrams of this size; the last datagram may be shorter.
   *
   * @param bytes 0: a write is not split
   * @return false if the option was refused, and nothing has changed
   */
  static boolean cut(DatagramChannel socket, int bytes) {
    return set(socket, UDP_SEGMENT, bytes);
  }

  /**
   * Lets one read get several datagrams of one sender, which are equally long except for the last.
   */
  static boolean join(DatagramChannel socket) {
    return set(socket, UDP_GRO, 1);
  }

  private static boolean set(DatagramChannel socket, int option, int value) {
    if (SET == null) {
      return false;
    }
    try (var arena = Arena.ofConfined()) {
      var pointer = arena.allocateFrom(JAVA_INT, value);
      return (int) SET.invokeExact(descriptor(socket), SOL_UDP, option, pointer, Integer.BYTES)
          == 0;
    } catch (Throwable e) {
      return false; // this JDK keeps its descriptors elsewhere
    }
  }

  private static int descriptor(DatagramChannel socket) {
    return UnsafeApi.getInt(socket, UnsafeApi.objectFieldOffset(socket.getClass(), "fdVal"));
  }
}
