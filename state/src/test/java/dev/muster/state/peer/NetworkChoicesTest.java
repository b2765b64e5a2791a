package dev.muster.state.peer;

import static dev.muster.state.snapshot.SavedState.at;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.job.BulkCarrier;
import dev.muster.state.bulk.BulkConnection;
import dev.muster.state.bulk.BulkHandler;
import dev.muster.state.bulk.BulkLimits;
import dev.muster.state.bulk.BulkServer;
import dev.muster.state.bulk.BulkTransport;
import dev.muster.state.bulk.Destination;
import dev.muster.state.bulk.Offer;
import dev.muster.state.bulk.TransferException;
import dev.muster.state.snapshot.SavedState;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Hosts with several networks, which are subnets of the loopback interface here. */
class NetworkChoicesTest {
  @TempDir private Path folder;
  private final Arena arena = Arena.ofShared();
  private final Watched transport = new Watched();
  private final List<Host> hosts = new ArrayList<>();
  private final List<String> reports = new CopyOnWriteArrayList<>();

  /** Notes at which addresses stores listen, and at which ones snapshots arrive or leave. */
  private static final class Watched implements BulkTransport {
    final BulkTransport real = BulkTransport.tcp(PeerStoreContract.KEY, BulkLimits.DEFAULT);
    final Map<String, BulkServer> servers = new ConcurrentHashMap<>();
    final List<String> used = new CopyOnWriteArrayList<>();

    @Override
    public BulkServer serve(InetSocketAddress address, BulkHandler handler) throws IOException {
      String ip = address.getAddress().getHostAddress();
      var noting =
          new BulkHandler() {
            @Override
            public Offer fetch(byte[] request) throws TransferException {
              if (!Entrances.asked(request) && !HealthCheckPayload.asked(request)) {
                used.add(ip);
              }
              return handler.fetch(request);
            }

            @Override
            public Destination accept(byte[] header, long sizeBytes) throws TransferException {
              used.add(ip);
              return handler.accept(header, sizeBytes);
            }
          };
      servers.put(ip, real.serve(address, noting));
      return servers.get(ip);
    }

    @Override
    public BulkConnection connect(InetSocketAddress address) throws TransferException {
      return real.connect(address);
    }

    @Override
    public BulkConnection connectAeron(InetSocketAddress address, Duration stall)
        throws TransferException {
      return real.connectAeron(address, stall);
    }

    @Override
    public void close() {
      real.close();
    }
  }

  @AfterEach
  void close() {
    hosts.forEach(Host::close);
    transport.close();
    arena.close();
  }

  /** The first interface leads to the master. */
  private Host host(String node, HostInterface... interfaces) throws IOException {
    var address = new InetSocketAddress(interfaces[0].ip(), 0);
    var patience = Duration.ofMinutes(1);
    var host =
        new Host(
            folder,
            node,
            places ->
                new PeerStore(
                    transport,
                    address,
                    Host.RUN,
                    node,
                    places,
                    () -> List.of(interfaces),
                    patience));
    host.store.use(
        BulkCarrier.TCP, (peer, _, reason) -> reports.add(peer.getAddress() + " " + reason));
    hosts.add(host);
    return host;
  }

  private static HostInterface card(String name, String address, long megabits) {
    return new HostInterface(name, address, 24, megabits);
  }

  private void push(Host from, Host to, long step) throws IOException {
    from.save("a-0", at(step, 1), SavedState.of(arena, "w", 700).fill(step).tensors());
    from.store.push("a-0", at(step, 1), to.address());
    assertThat(to.points("copy-a-0")).contains(at(step, 1));
  }

  private Host withTwoNetworks(String node, int number) throws IOException {
    return host(
        node, card("eth0", "127.0.1." + number, 1000), card("ib0", "127.0.2." + number, 200_000));
  }

  @Test
  void givenFasterNetwork_whenFirstCopyAndFirstFetch_thenBothTakeIt_andTheReportNamesIt()
      throws IOException {
    var b = withTwoNetworks("b", 2);
    push(withTwoNetworks("a", 1), b, 1);
    withTwoNetworks("c", 3).store.fetch(at(1, 1), b.address(), () -> {});
    assertThat(transport.used).containsExactly("127.0.2.2", "127.0.2.2");
    assertThat(reports)
        .hasSize(2)
        .containsOnly(
            "/127.0.1.2 muster.transport = tcp;"
                + " network ib0, which has 200000 Mbit/s, against 1000 on eth0");
  }

  @Test
  void givenSeveralNetworks_whenCopied_thenTheSlowerEndOfEachCounts() throws IOException {
    var a =
        host(
            "a",
            card("eth0", "127.0.1.1", 1000),
            card("eth1", "127.0.2.1", 100),
            card("eth2", "127.0.3.1", 25_000));
    var b =
        host(
            "b",
            card("eth0", "127.0.1.2", 1000),
            card("eth1", "127.0.2.2", 100_000),
            card("eth2", "127.0.3.2", 10_000));
    push(a, b, 1);
    assertThat(transport.used).containsExactly("127.0.3.2");
  }

  @Test
  void givenNetworksThatAreNotShared_whenCopied_thenNoFurtherPortIsOpened() throws IOException {
    var docker = card("docker0", "127.0.9.1", 10_000);
    var a = host("a", card("eth0", "127.0.1.1", 1000), docker, card("ib0", "127.0.2.1", 200_000));
    var b = host("b", card("eth0", "127.0.1.2", 1000), docker, card("ib0", "127.0.3.2", 200_000));
    push(a, b, 1);
    assertThat(transport.servers).containsOnlyKeys("127.0.1.1", "127.0.1.2");
    assertThat(reports).singleElement().asString().endsWith("no shared one is faster");
  }

  @Test
  void givenFasterNetwork_whenItFails_thenTheCopyTakesTheFirstOne() throws IOException {
    var a = withTwoNetworks("a", 1);
    var b = withTwoNetworks("b", 2);
    push(a, b, 1);
    transport.servers.get("127.0.2.2").close();
    push(a, b, 2);
    push(a, b, 3);
    assertThat(transport.used).containsExactly("127.0.2.2", "127.0.1.2", "127.0.1.2");
    assertThat(reports).hasSize(2).last().asString().contains("the faster network has failed");
  }

  @ParameterizedTest
  @CsvSource({
    "10.0.0.1, 24, 10.0.0.255, 24, true",
    "10.0.0.1, 24, 10.0.1.2, 24, false",
    "10.0.0.1, 8, 10.0.1.2, 24, false",
    "10.0.0.0, 31, 10.0.0.1, 31, true",
    "10.0.0.0, 32, 10.0.0.1, 32, false",
    "172.17.0.1, 16, 172.17.0.1, 16, false",
    "fd00::1, 64, fd00::ffff:2, 64, true",
    "fd00::1, 64, fd00:0:0:1::2, 64, false",
    "::1:2, 0, 0.1.0.3, 0, false"
  })
  void givenTwoAddresses_thenOnlyDifferentOnesInOneSubnetReachEachOther(
      String one, int oneBits, String other, int otherBits, boolean expected) {
    var own = new HostInterface("x", one, oneBits, 0);
    assertThat(own.reaches(new HostInterface("y", other, otherBits, 0))).isEqualTo(expected);
  }
}
