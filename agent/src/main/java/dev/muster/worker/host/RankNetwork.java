package dev.muster.worker.host;

import dev.muster.worker.link.OwnAddress;
import java.net.InetAddress;
import java.nio.file.Path;
import java.util.HexFormat;
import java.util.Optional;

/**
 * Where workers of this host accept ranks of other hosts.
 *
 * @param address that these can reach
 * @param key by which ranks of this run know each other, hex
 * @param identity file with what they show of themselves in TLS; null: they use none
 */
public record RankNetwork(InetAddress address, String key, Path identity) {
  static RankNetwork of(InetAddress address, byte[] key, Path identity) {
    return new RankNetwork(address, HexFormat.of().formatHex(key), identity);
  }

  /** The interface on which gloo and NCCL are to listen: loopback if the run has one machine. */
  Optional<String> networkInterface() {
    return address.isLoopbackAddress() ? Optional.of("lo") : OwnAddress.card(address);
  }

  @Override
  public String toString() {
    return "RankNetwork[" + address.getHostAddress() + "]";
  }
}
