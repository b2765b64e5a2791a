package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.hosts.HostsOfTest;
import dev.muster.cli.hosts.TestHosts;
import dev.muster.cli.process.JavaCommand;
import dev.muster.protocol.run.EventTail;
import dev.muster.protocol.run.GroupFormed;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.tls.Token;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/** Hosts that copy the shards of their state to each other, behind firewalls that count UDP. */
@Timeout(Await.TEST_SECONDS)
@Tag("hosts")
class AeronOnHostsTest {
  private static final int STEPS = 1_000_000; // never reached: the hosts end with the test
  private static final int SHARD_BYTES_MIN = 10_000;
  private static final String SHARDED = "-Dmuster.worker.settings.zero=1";
  private static final Pattern COUNTED = Pattern.compile("bytes (\\d+)");

  /** Counts only datagrams that are too long to be Aeron's heartbeats. */
  private static final String FIREWALL =
      """
      mount -o remount,size=64m /dev/shm
      nft add table inet firewall
      nft add chain inet firewall in '{ type filter hook input priority 0; }'
      nft add rule inet firewall in udp length '>' 1000 counter
      """;

  private static final String DROP_UDP = "nft add rule inet firewall in meta l4proto udp drop";

  @RegisterExtension final MusterRuns muster = new MusterRuns();
  @RegisterExtension final HostsOfTest hosts = new HostsOfTest(3);

  @TempDir Path shared;
  private TestHosts up;
  private RunFolder folder;

  @Test
  void givenCopiesOverAeron_whenAHostIsReplacedAndUdpIsDropped_thenTrainingKeepsItsBits()
      throws Exception {
    var runs = Files.createDirectory(shared.resolve("runs"));
    up = hosts.up(List.of(runs), List.of());
    folder = new RunFolder(up.disk("a", runs.resolve("r1")));
    for (var host : up.names()) {
      up.sh(host, FIREWALL);
    }
    startMaster(runs.resolve("r1"));
    startAgent("a");
    startAgent("b");
    await("a and b train", () -> !events("copies.placed").isEmpty());
    startAgent("c");
    await("c has joined", () -> !events("node c registered").isEmpty());
    awaitCopiesOverAeron("b");

    up.powerOff("b");
    await("c trains", () -> !events("recovery.done").isEmpty());
    var groups = new EventTail(folder.events()).poll().stream().map(GroupFormed::in);
    var second = groups.flatMap(Optional::stream).toList().get(1);
    assertThat(second.source()).isEqualTo("memory");
    assertThat(second.fetched()).isOne();
    assertThat(events("node c fetches the snapshot of step " + second.startStep())).hasSize(1);
    assertThat(second.startStep()).isPositive();
    awaitCopiesOverAeron("c");

    up.sh("c", DROP_UDP);
    await("c is on TCP", () -> choiceOf("a", "c").matches(".*over tcp.*over UDP.*"));
    awaitRounds(1);

    var losses = SmallModel.losses(folder);
    up.powerOff("a");
    up.powerOff("c");
    int steps = losses.lastKey().intValue();
    assertThat(steps).isGreaterThan((int) second.startStep() + 1);
    var sameRates = "-Dmuster.worker.settings.decay-steps=" + STEPS;
    assertThat(SmallModel.undisturbed(muster, 2, steps, SHARDED, sameRates).losses())
        .as("bit for bit")
        .containsAllEntriesOf(losses);
  }

  @Test
  void givenSlowNetworkToTheMaster_whenHostsShareAnother_thenCopiesTakeIt_untilItFails()
      throws Exception {
    var runs = Files.createDirectory(shared.resolve("runs"));
    up = hosts.up(List.of(runs), List.of());
    folder = new RunFolder(up.disk("a", runs.resolve("r1")));
    var cable = "ip link add fast netns %s type veth peer name fast netns %s";
    var plugging = new ProcessBuilder(cable.formatted(pidOf("a"), pidOf("b")).split(" "));
    assertThat(plugging.inheritIO().start().waitFor()).isZero();
    for (var host : List.of("a", "b")) {
      String address = TestHosts.address(host).replace(".0.", ".1.");
      up.sh(host, "ip addr add " + address + "/24 dev fast; ip link set fast up");
      up.limit(host, "20mbit");
    }
    startMaster(runs.resolve("r1"));
    startAgent("a");
    startAgent("b");
    await("a names the network", () -> choiceOf("a", "b").contains("network fast, which moves"));
    awaitRounds(2);
    long before = receivedOverFast("b");
    awaitRounds(2);
    assertThat(receivedOverFast("b")).isGreaterThan(before + SHARD_BYTES_MIN);

    up.sh("b", "ip link delete fast");
    await("a goes back", () -> choiceOf("a", "b").contains("the faster network has failed"));
    awaitRounds(2);
    assertThat(events("generation.formed")).hasSize(1);
  }

  private String pidOf(String host) throws IOException {
    return up.seen(host, Path.of("/")).getName(1).toString();
  }

  private long receivedOverFast(String host) throws IOException {
    return Long.parseLong(up.sh(host, "awk '$1 == \"fast:\" { print $2 }' /proc/net/dev").strip());
  }

  /** A busy machine may send a pair to TCP for a while, so a round of copies may be repeated. */
  private void awaitCopiesOverAeron(String host) throws Exception {
    await(host + " is on Aeron", () -> choiceOf("a", host).contains("over aeron"));
    await(
        host + " receives copies over UDP",
        () -> {
          long before = udpBytes(host);
          awaitRounds(2); // the first round of copies may have begun earlier
          return udpBytes(host) >= before + SHARD_BYTES_MIN;
        });
  }

  private void awaitRounds(int count) throws Exception {
    long rounds = events("copies.complete").size();
    await("copies complete", () -> events("copies.complete").size() >= rounds + count);
  }

  private void startMaster(Path run) throws IOException {
    Files.writeString(shared.resolve("token"), Token.founding().text());
    var line = new ArrayList<>(List.of("master", "--listen", "a:7400", "--run-dir", "" + run));
    line.addAll(List.of(SmallModel.flags(2, STEPS, "--spares", "0", "--no-node-trials", SHARDED)));
    line.add("-Dmuster.worker.settings.wait-ms=100");
    for (var setting : List.of("copy=200ms", "memory-every=2", "persist=0s")) {
      line.add("-Dmuster.checkpoint." + setting);
    }
    start("a", "master", JavaCommand.service(line.toArray(String[]::new)));
  }

  private void startAgent(String host) throws IOException {
    var agent = "agent --join a:7400 --slots 1 --node " + host;
    start(host, "agent", JavaCommand.encryptingService(agent.split(" ")));
  }

  private void start(String host, String what, List<String> command) throws IOException {
    var builder =
        new ProcessBuilder(up.command(host, shared, command))
            .redirectErrorStream(true)
            .redirectOutput(shared.resolve(what + "-" + host + ".log").toFile());
    builder.environment().put("MUSTER_TOKEN", shared.resolve("token").toString());
    builder.start();
  }

  private void await(String what, Await.Look<Boolean> condition) throws Exception {
    boolean reached = Await.that(Await.LONG, condition);
    assertThat(reached).as("%s: %s", what, String.join("\n", events(""))).isTrue();
  }

  private List<String> events(String text) throws IOException {
    return Files.exists(folder.events())
        ? Files.readString(folder.events()).lines().filter(line -> line.contains(text)).toList()
        : List.of();
  }

  private String choiceOf(String node, String peer) throws IOException {
    var all = events("node " + node + " exchanges snapshots with node " + peer);
    return all.isEmpty() ? "" : all.getLast();
  }

  private long udpBytes(String host) throws IOException {
    var listed = up.sh(host, "nft list chain inet firewall in");
    return Long.parseLong(COUNTED.matcher(listed).results().findFirst().orElseThrow().group(1));
  }
}
