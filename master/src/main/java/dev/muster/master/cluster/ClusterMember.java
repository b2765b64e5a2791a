package dev.muster.master.cluster;

import com.typesafe.config.ConfigFactory;
import dev.muster.worker.actor.JvmFlags;
import dev.muster.worker.actor.LocalActors;
import dev.muster.worker.link.FreePort;
import dev.muster.worker.link.OwnAddress;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.URISyntaxException;
import java.net.UnknownHostException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.regex.Pattern;
import javax.net.ssl.SSLContext;
import org.apache.pekko.actor.ActorSystem;
import org.apache.pekko.actor.AddressFromURIString;
import org.apache.pekko.actor.BootstrapSetup;
import org.apache.pekko.cluster.Cluster;
import org.apache.pekko.cluster.Member;
import org.apache.pekko.cluster.MemberStatus;
import org.apache.pekko.remote.artery.tcp.SSLEngineProviderSetup;

/** One life of a master in Pekko Cluster, in an actor system that does nothing else. */
final class ClusterMember {
  /** A role tells the other members which master this is, also if its seat changes hosts. */
  private static final String NAME_ROLE = "name=";

  private static final Pattern UNUSED_JARS =
      Pattern.compile("/pekko-(\\w+-typed|persistence)[^/]*\\.jar!");

  private final ActorSystem system;
  private final Cluster cluster;
  private final InetSocketAddress listening;

  private ClusterMember(ActorSystem system, InetSocketAddress listening) {
    this.system = system;
    this.cluster = Cluster.get(system);
    this.listening = listening;
  }

  /**
   * Starts a member that has joined nothing yet. Blocks for about a second.
   *
   * @param clusterName members of different names ignore each other
   * @param address the HOST:PORT at which other masters reach this one
   * @param listening where Artery listens
   */
  static ClusterMember start(
      String clusterName,
      String master,
      String address,
      InetSocketAddress listening,
      SSLContext tls)
      throws IOException {
    JvmFlags.require();
    int colon = address.lastIndexOf(':');
    var own =
        Map.of(
            "pekko.remote.artery.canonical.hostname", uriHost(address.substring(0, colon)),
            "pekko.remote.artery.canonical.port", address.substring(colon + 1),
            "pekko.remote.artery.bind.hostname", listening.getAddress().getHostAddress(),
            "pekko.remote.artery.bind.port", listening.getPort(),
            "pekko.cluster.roles", List.of("master", NAME_ROLE + master));
    var loader = LocalActors.withoutDefaultsOf(UNUSED_JARS);
    var config =
        ConfigFactory.parseMap(own)
            .withFallback(ConfigFactory.defaultOverrides())
            .withFallback(ConfigFactory.parseResources(loader, "muster-cluster.conf"))
            .withFallback(ConfigFactory.defaultReference(loader))
            .resolve();
    var setup =
        BootstrapSetup.create(config)
            .withClassloader(loader)
            .and(SSLEngineProviderSetup.create(_ -> new ArteryTls(tls)));
    return new ClusterMember(ActorSystem.create(clusterName, setup), listening);
  }

  /** Artery does not tell which port it has bound if that differs from its address. */
  static InetSocketAddress freeLoopbackPort() throws IOException {
    return new InetSocketAddress(InetAddress.getLoopbackAddress(), FreePort.pick());
  }

  /** Pekko's addresses are URIs, which rule out names that containers have, such as my_host. */
  private static String uriHost(String host) throws UnknownHostException {
    try {
      return new URI("pekko", null, host, -1, null, null, null).getHost();
    } catch (URISyntaxException unusual) {
      var text = OwnAddress.text(InetAddress.getByName(host), 0);
      return text.substring(0, text.lastIndexOf(':'));
    }
  }

  /** Returns where Artery listens, on loopback. */
  InetSocketAddress listening() {
    return listening;
  }

  String address() {
    return cluster.selfAddress().toString();
  }

  long uid() {
    return cluster.selfUniqueAddress().longUid();
  }

  /** Returns whether Pekko has ended this member because it was removed, or told to leave. */
  boolean hasEnded() {
    return cluster.isTerminated();
  }

  /** Returns all members that are not down, this one included; none until it has joined. */
  List<MemberState> members() {
    var state = cluster.state();
    var members = new ArrayList<MemberState>();
    for (var member : state.getMembers()) {
      if (member.status() != MemberStatus.down()) {
        members.add(
            new MemberState(
                master(member),
                member.address().toString(),
                member.uniqueAddress().longUid(),
                member.status() == MemberStatus.up(),
                !state.getUnreachable().contains(member)));
      }
    }
    return members;
  }

  private static String master(Member member) {
    return member.getRoles().stream()
        .filter(role -> role.startsWith(NAME_ROLE))
        .map(role -> role.substring(NAME_ROLE.length()))
        .findFirst()
        .orElse("");
  }

  void join(String address) {
    cluster.join(AddressFromURIString.parse(address));
  }

  void down(String address) {
    cluster.down(AddressFromURIString.parse(address));
  }

  void end() {
    system.terminate();
  }

  /** Returns once the member has ended and its MBean is free for the next. */
  void awaitEnd() throws InterruptedException, ExecutionException {
    system.getWhenTerminated().toCompletableFuture().get();
  }
}
