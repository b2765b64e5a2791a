package dev.muster.state.peer;

import java.io.IOException;
import java.math.BigInteger;
import java.net.InetAddress;
import java.net.InterfaceAddress;
import java.net.NetworkInterface;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One address of a host's network interface.
 *
 * @param address an IP address as text, without a scope
 * @param prefixBits the length of its subnet's prefix
 * @param megabits the speed of the hardware's link, per second; 0: unknown
 */
record HostInterface(String name, String address, int prefixBits, long megabits) {
  private static final Logger LOG = LoggerFactory.getLogger(HostInterface.class);

  /** Returns this host's interfaces that are up and could lead to other hosts. */
  static List<HostInterface> all() {
    var interfaces = new ArrayList<HostInterface>();
    try {
      for (var nic : NetworkInterface.networkInterfaces().toList()) {
        for (var each : nic.isUp() ? nic.getInterfaceAddresses() : List.<InterfaceAddress>of()) {
          var ip = InetAddress.getByAddress(each.getAddress().getAddress());
          if (!ip.isLoopbackAddress() && !ip.isLinkLocalAddress()) {
            var name = nic.getName();
            interfaces.add(
                new HostInterface(
                    name, ip.getHostAddress(), each.getNetworkPrefixLength(), megabits(name)));
          }
        }
      }
    } catch (IOException e) { // an interface has gone meanwhile, as those of containers do
      LOG.info("the list of network interfaces is incomplete: reason={}", e.toString());
    }
    return interfaces;
  }

  /** Bridges, tunnels and veth pairs have no device, and report a meaningless speed. */
  private static long megabits(String name) {
    var folder = Path.of("/sys/class/net", name);
    try {
      return Files.exists(folder.resolve("device"))
          ? Math.max(0, Long.parseLong(Files.readString(folder.resolve("speed")).strip()))
          : 0;
    } catch (IOException | NumberFormatException notReported) {
      return 0;
    }
  }

  InetAddress ip() {
    return InetAddress.ofLiteral(address);
  }

  /** Two hosts that have the same address, as on Docker's bridge, do not reach each other there. */
  boolean reaches(HostInterface other) {
    byte[] own = ip().getAddress();
    byte[] theirs = other.ip().getAddress();
    int differingBits = new BigInteger(1, own).xor(new BigInteger(1, theirs)).bitLength();
    return own.length == theirs.length
        && differingBits > 0
        && differingBits <= own.length * Byte.SIZE - Math.max(prefixBits, other.prefixBits);
  }
}
