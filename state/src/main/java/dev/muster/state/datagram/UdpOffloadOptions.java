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
 * The two options of a UDP socket (udp(7)) that save system calls: what one write sends leaves as
 * many datagrams, and what one read gets was many. Neither is in the JDK. Any thread.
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

  /** Whether this kernel, this JDK and this process have both. */
  static boolean supported() {
    try (var socket = DatagramChannel.open()) {
      return cut(socket, 1024) && join(socket);
    } catch (IOException e) {
      return false;
    }
  }

  /**
   * What is written leaves in datagrams of that size, the last one as it comes.
   *
   * @param bytes 0: as it is written
   * @return false: refused, nothing has changed
   */
  static boolean cut(DatagramChannel socket, int bytes) {
    return set(socket, UDP_SEGMENT, bytes);
  }

  /** One read may get several datagrams of one sender, all as long as the first but the last. */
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
