package dev.muster.worker.link;

import java.io.IOException;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.NetworkInterface;
import java.net.SocketException;
import java.net.UnknownHostException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.Security;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import java.util.stream.Collectors;

/** Which of its addresses this host uses towards others. */
public final class OwnAddress {
  private static final Path NAME = Path.of("/proc/sys/kernel/hostname");
  private static final Path ROUTES = Path.of("/proc/net/route");

  private OwnAddress() {}

  /**
   * Where to listen for a name as a user types it. The own name is often that of a loopback address
   * (Debian writes 127.0.1.1) or of none: then the address of this host's card is meant.
   *
   * @throws IllegalArgumentException unknown, or this host has several cards; one sentence
   */
  public static InetSocketAddress listening(String host, int port) {
    var address = named(host);
    boolean unclear =
        address == null || isName(host) && (address.isLoopbackAddress() || card(address).isEmpty());
    if (unclear && isOwnName(host)) {
      return new InetSocketAddress(chosen(host, port, cards(), defaultCard()), port);
    }
    if (address == null) {
      throw new IllegalArgumentException("unknown host: host=" + host);
    }
    return new InetSocketAddress(address, port);
  }

  /**
   * Returns whether a name means this host, whatever a name server says of it. In Kubernetes the
   * name of a new pod resolves late, or for a while to the address of the pod that it replaces.
   */
  private static boolean isOwnName(String host) {
    return isOwnName(
        host,
        name(),
        () -> named(host) != null,
        () -> Optional.ofNullable(named(name())).map(InetAddress::getCanonicalHostName).orElse(""));
  }

  /**
   * Decides the same for any host. Hosts of several domains may share their first label, so a name
   * that resolves must also be a prefix of this host's full name.
   *
   * @param own the name that the kernel has
   * @param full returns this host's name with all domains
   */
  static boolean isOwnName(
      String host, String own, BooleanSupplier resolves, Supplier<String> full) {
    if (host.equalsIgnoreCase(own)) {
      return true;
    }
    return isWithin(host, own) && (!resolves.getAsBoolean() || isWithin(full.get(), host));
  }

  private static boolean isWithin(String longer, String labels) {
    return (longer + ".").regionMatches(true, 0, labels + ".", 0, labels.length() + 1);
  }

  /** Shortens the time for which this JVM caches names. Call it before the first lookup. */
  public static void cacheNamesBriefly() {
    Security.setProperty("networkaddress.cache.ttl", "1");
    Security.setProperty("networkaddress.cache.negative.ttl", "0");
  }

  private static InetAddress named(String host) {
    try {
      return InetAddress.getByName(host);
    } catch (UnknownHostException e) {
      return null;
    }
  }

  private static boolean isName(String host) {
    return !host.equals("localhost") && !host.matches("[0-9.]+|.*:.*");
  }

  /**
   * Returns the address of the only network interface or, if there are several, of the one with the
   * default route.
   *
   * @param cards their addresses by name
   */
  static InetAddress chosen(
      String host, int port, SortedMap<String, InetAddress> cards, Optional<String> byDefault) {
    if (cards.size() == 1) {
      return cards.get(cards.firstKey());
    }
    return byDefault
        .map(cards::get)
        .orElseThrow(() ->
            new IllegalArgumentException(
                cards.isEmpty()
                    ? "no network: host=%s has loopback addresses only".formatted(host)
                    : ("%s does not identify an address at which other hosts can reach"
                            + " this one; specify one: %s")
                        .formatted(
                            host,
                            cards.entrySet().stream()
                                .map(e -> text(e.getValue(), port) + " (" + e.getKey() + ")")
                                .collect(Collectors.joining(", ")))));
  }

  /** HOST:PORT, as {@code --join} reads it. */
  public static String text(InetAddress address, int port) {
    return text(address.getHostAddress(), port);
  }

  /** Returns HOST:PORT for a host name or an address; an IPv6 address gets brackets. */
  public static String text(String host, int port) {
    return (host.contains(":") ? "[" + host + "]" : host) + ":" + port;
  }

  private static SortedMap<String, InetAddress> cards() {
    var cards = new TreeMap<String, InetAddress>();
    try {
      for (var card : NetworkInterface.networkInterfaces().toList()) {
        if (card.isUp() && !card.isLoopback()) {
          card.inetAddresses()
              .filter(address -> !address.isLinkLocalAddress())
              .min((a, b) -> Integer.compare(a.getAddress().length, b.getAddress().length))
              .ifPresent(address -> cards.put(card.getName(), address));
        }
      }
    } catch (SocketException none) {
      // reported by the caller that needs an address
    }
    return cards;
  }

  private static Optional<String> defaultCard() {
    try {
      return Files.readAllLines(ROUTES).stream()
          .map(line -> line.split("\\s+"))
          .filter(words -> words.length > 1 && words[1].equals("00000000"))
          .map(words -> words[0])
          .findFirst();
    } catch (IOException unreadable) {
      return Optional.empty();
    }
  }

  /** Returns the kernel's name for this host, without asking a name server. */
  public static String name() {
    try {
      return Files.readString(NAME).strip();
    } catch (IOException unreadable) {
      return "localhost";
    }
  }

  /** What others reach for whom all addresses of this host are one. */
  public static InetAddress ofAll(InetAddress any, int port) {
    return any.isAnyLocalAddress() ? chosen("the address", port, cards(), defaultCard()) : any;
  }

  /**
   * The address from which this host reaches another; sends nothing.
   *
   * @throws IOException there is no way
   */
  public static InetAddress towards(InetSocketAddress other) throws IOException {
    if (other.isUnresolved()) {
      throw new IOException("unknown host: host=" + other.getHostString());
    }
    try (var socket = new DatagramSocket()) {
      socket.connect(other.getAddress(), Math.max(1, other.getPort())); // sends nothing
      return socket.getLocalAddress();
    }
  }

  /** Returns the name of the network interface that has this address; empty if none has it. */
  public static Optional<String> card(InetAddress address) {
    try {
      return Optional.ofNullable(NetworkInterface.getByInetAddress(address))
          .map(NetworkInterface::getName);
    } catch (SocketException none) {
      return Optional.empty();
    }
  }

  /** Whether a name leads to this host from anywhere; the own name may, see {@link #listening}. */
  public static boolean isLoopback(String host) {
    var address = named(host);
    return address != null && address.isLoopbackAddress() && !host.equalsIgnoreCase(name());
  }

  /** Whether a name or an address is that of this host. */
  public static boolean isOwn(String host) {
    if (isOwnName(host)) {
      return true;
    }
    try {
      for (var address : InetAddress.getAllByName(host)) {
        if (address.isLoopbackAddress() || card(address).isPresent()) {
          return true;
        }
      }
    } catch (UnknownHostException other) {
      // not one that this host knows
    }
    return false;
  }

  /** All that this host has, for a message. */
  public static List<String> all() {
    return cards().entrySet().stream()
        .map(e -> e.getValue().getHostAddress() + " (" + e.getKey() + ")")
        .toList();
  }
}
