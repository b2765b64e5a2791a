package dev.muster.cli.hosts;

import java.io.IOException;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;

/**
 * Hosts a, b, c … on this machine: namespaces of the kernel, at one switch that is in a namespace
 * of its own. Each has an address, a name, a process tree, {@code /dev/shm} and disks that no other
 * has; all else of the file system they share, and nothing of them reaches the machine's own
 * network. Needs root, iproute2 and util-linux.
 *
 * <p>What a set of hosts leaves behind if its owner is killed, the next set removes. One thread.
 */
public final class TestHosts implements AutoCloseable {
  /** More letters are not needed. */
  public static final int COUNT_MAX = 9;

  private static final Path PLACE = Path.of("/var/tmp");
  private static final String MARK = "muster-hosts-";
  private static final String SUBNET = "198.18.0."; // for measurements (RFC 2544)
  private static final long END_SECONDS = 10;
  private static final String CARD = "muster-eth0";

  private static final String SWITCH =
      """
      ip netns add "$1-switch"
      ip -n "$1-switch" link add muster-switch type bridge
      ip -n "$1-switch" link set muster-switch up
      """;

  private static final String CABLE =
      """
      ip netns add "$1-$2"
      ip -n "$1-switch" link add "muster-$2" type veth peer name "$3" netns "$1-$2"
      ip -n "$1-switch" link set "muster-$2" master muster-switch up
      ip -n "$1-$2" link set lo up
      ip -n "$1-$2" addr add "$4/24" dev "$3"
      ip -n "$1-$2" -6 addr add "$5/64" dev "$3" nodad
      ip -n "$1-$2" link set "$3" up
      """;

  /**
   * The first process of a host: it adopts orphans, and its exit ends all other processes. Its
   * mounts are private to the host. Arguments: the host's folder and name.
   */
  private static final String FIRST =
      """
      set -e
      folder=$1
      echo "$2" >/proc/sys/kernel/hostname
      mount -t tmpfs -o mode=1777 muster-shm /dev/shm
      mount --bind "$folder/hosts" /etc/hosts
      if [ -e /etc/resolv.conf ]; then mount --bind "$folder/resolv.conf" /etc/resolv.conf; fi
      while read -r what; do read -r where; mount --rbind "$what" "$where"; done <"$folder/mounts"
      echo up
      exec </dev/null >/dev/null 2>&1
      sleep infinity &
      while :; do wait; done
      """;

  /** A firewall on one host that lets nothing of another one in or out. Name and two addresses. */
  private static final String WALL =
      """
      nft -f - <<END
      table inet muster-$1 {
        chain in { type filter hook input priority 0; ip saddr $2 drop; ip6 saddr $3 drop; }
        chain out { type filter hook output priority 0; ip daddr $2 drop; ip6 daddr $3 drop; }
      }
      END
      """;

  private static final String ENTER =
      "cd \"$0\" || exit 1; export HOSTNAME=\"$1\"; shift; exec \"$@\"";

  private final Path folder;
  private List<Path> disks = List.of();
  private List<Path> kept = List.of();

  private TestHosts(Path folder) {
    this.folder = folder;
  }

  /** Why this machine allows none, and what would help; empty: it does. */
  public static Optional<String> missing() {
    for (var program : List.of("ip", "unshare", "nsenter")) {
      if (!onPath(program)) {
        return Optional.of(
            "no test hosts: missing program=" + program + "; install iproute2 and util-linux");
      }
    }
    try {
      run(
          List.of(
              "unshare",
              "--net",
              "--pid",
              "--fork",
              "--mount-proc",
              "mount",
              "-t",
              "tmpfs",
              "muster-shm",
              "/dev/shm"));
      return Optional.empty();
    } catch (IOException refused) {
      return Optional.of(
          "no test hosts: cannot create namespaces; run as root: " + refused.getMessage());
    }
  }

  private static boolean onPath(String program) {
    return List.of((System.getenv("PATH") + ":/usr/sbin:/sbin").split(":")).stream()
        .anyMatch(place -> Files.isExecutable(Path.of(place, program)));
  }

  /**
   * Starts hosts that live until {@link #close}.
   *
   * @param set tells them from others on this machine
   * @param owner the process whose exit makes the hosts leftovers; null: no owner
   * @param disks existing folders of which each host has its own, empty at first
   * @param kept folders below these that all hosts share nevertheless
   * @throws IOException such a set exists, or the machine allows none; nothing is left behind
   */
  public static TestHosts up(
      String set, int count, ProcessHandle owner, List<Path> disks, List<Path> kept)
      throws IOException {
    sweep();
    var hosts = new TestHosts(PLACE.resolve(MARK + set));
    hosts.disks = List.copyOf(disks);
    hosts.kept = List.copyOf(kept);
    if (Files.exists(hosts.folder)) {
      throw new IOException("these hosts are up already: " + String.join(" ", hosts.names()));
    }
    try {
      Files.createDirectory(hosts.folder);
      Files.writeString(hosts.folder.resolve("owner"), owner == null ? "" : identity(owner));
      run(script(SWITCH, hosts.mark()));
      var names = IntStream.range(0, count).mapToObj(i -> "" + (char) ('a' + i)).toList();
      for (var name : names) {
        run(script(CABLE, hosts.mark(), name, CARD, address(name), address6(name)));
        hosts.boot(name, names);
      }
      if (ProcessHandle.current().equals(owner)) { // also on Ctrl-C
        Runtime.getRuntime().addShutdownHook(new Thread(hosts::endIfUp, "hosts-end"));
      }
      return hosts;
    } catch (IOException | RuntimeException e) {
      hosts.close();
      throw e;
    }
  }

  /** Returns the hosts of a set that was started earlier; empty if there is no such set. */
  public static Optional<TestHosts> find(String set) {
    var folder = PLACE.resolve(MARK + set);
    return Files.isDirectory(folder) ? Optional.of(new TestHosts(folder)) : Optional.empty();
  }

  private String mark() {
    return folder.getFileName().toString();
  }

  private void boot(String name, List<String> names) throws IOException {
    var own = Files.createDirectory(folder.resolve(name));
    Files.writeString(own.resolve("hosts"), table(names));
    Files.writeString(
        own.resolve("resolv.conf"), ""); // whom a name server could be asked for is here
    for (var disk : disks) {
      var root = Files.createDirectories(root(name, disk));
      run(List.of("chmod", "--reference=" + disk, "" + root));
    }
    Files.write(own.resolve("mounts"), mounts(name));
    var command =
        new ArrayList<>(List.of("setsid", "nsenter", "--net=/run/netns/" + mark() + "-" + name));
    command.addAll(List.of("unshare", "--fork", "--pid", "--mount-proc", "--uts", "--ipc"));
    command.addAll(script(FIRST, "" + own, name));
    var process = new ProcessBuilder(command).redirectErrorStream(true).start();
    var said = process.inputReader().readLine();
    var first = process.children().findFirst();
    if (!"up".equals(said) || first.isEmpty()) {
      throw new IOException("cannot start a host: name=" + name + " reason=" + said);
    }
    Files.writeString(own.resolve("first"), identity(first.get()));
  }

  /** What comes where, line by line: first what a disk would hide, then all from the outside in. */
  private List<String> mounts(String name) throws IOException {
    var lines = new ArrayList<String>();
    var places = new TreeMap<Path, Path>(); // a folder comes before what is in it
    for (var disk : disks) {
      places.put(disk, root(name, disk));
    }
    for (var path : kept) {
      if (disks.stream().anyMatch(disk -> path.startsWith(disk) && !path.equals(disk))) {
        Files.createDirectories(disk(name, path));
        var aside =
            Files.createDirectories(folder.resolve(name).resolve("kept").resolve(word(path)));
        lines.addAll(List.of("" + path, "" + aside));
        places.put(path, aside);
      }
    }
    places.forEach((where, what) -> lines.addAll(List.of("" + what, "" + where)));
    return lines;
  }

  private Path root(String name, Path disk) {
    return folder.resolve(name).resolve("disk").resolve(word(disk));
  }

  private static String word(Path path) {
    return URLEncoder.encode(path.toString(), StandardCharsets.UTF_8);
  }

  private static String table(List<String> names) {
    var lines = new ArrayList<>(List.of("127.0.0.1 localhost", "::1 localhost"));
    names.forEach(name -> lines.add(address(name) + " " + name));
    return String.join("\n", lines) + "\n";
  }

  /** In the order of the alphabet. */
  public List<String> names() {
    try (var inside = Files.list(folder)) {
      return inside
          .filter(Files::isDirectory)
          .map(path -> path.getFileName().toString())
          .sorted()
          .toList();
    } catch (IOException gone) {
      return List.of();
    }
  }

  /** By which all hosts reach this one. */
  public static String address(String name) {
    return SUBNET + (name.charAt(0) - 'a' + 1);
  }

  /** Returns the IPv6 address by which all hosts reach this one. */
  public static String address6(String name) {
    return "fd00:6d75::" + (name.charAt(0) - 'a' + 1);
  }

  /** Returns where a path on a host's disk is found from outside that host. */
  public Path disk(String name, Path path) {
    var disk = path;
    while (disk.getParent() != null && !Files.exists(root(name, disk))) {
      disk = disk.getParent();
    }
    return root(name, disk).resolve(disk.relativize(path));
  }

  /**
   * What starts a command on a host. The process that it is has the command as its only child.
   *
   * @param directory where, as the host sees it
   * @throws IOException there is no such host, or it has lost its power
   */
  public List<String> command(String name, Path directory, List<String> words) throws IOException {
    long first =
        first(name)
            .orElseThrow(
                () -> new IOException("no such host is up: name=" + name + " expected=" + names()))
            .pid();
    var command =
        new ArrayList<>(
            List.of(
                "nsenter", "--target", "" + first, "--net", "--mount", "--uts", "--ipc", "--pid"));
    command.addAll(List.of("sh", "-c", ENTER, "" + directory.toAbsolutePath().normalize(), name));
    command.addAll(words);
    return command;
  }

  /** Runs a short command to its end; throws with what it said if that is not 0. */
  public String sh(String name, String script) throws IOException {
    return run(command(name, Path.of("/"), List.of("sh", "-ec", script)));
  }

  /** Lets a host send no more than this, written as for {@code tc}: {@code 1gbit}. */
  public void limit(String name, String rate) throws IOException {
    var shaped =
        "tc -n \"$1\" qdisc replace dev \"$2\" root tbf rate \"$3\" burst 256kb latency 100ms";
    run(script(shaped, mark() + "-" + name, CARD, rate));
  }

  /** Pulls the cable: packets are dropped, and no peer gets an error. */
  public void unplug(String name) throws IOException {
    run(List.of("ip", "-n", mark() + "-switch", "link", "set", "muster-" + name, "down"));
  }

  /** Puts the cable back. */
  public void plug(String name) throws IOException {
    run(List.of("ip", "-n", mark() + "-switch", "link", "set", "muster-" + name, "up"));
  }

  /** Packets between these two are lost from now on; all others reach both. Needs nftables. */
  public void part(String name, String other) throws IOException {
    run(command(name, Path.of("/"), script(WALL, other, address(other), address6(other))));
  }

  /** They reach each other again. */
  public void unite(String name, String other) throws IOException {
    sh(name, "nft delete table inet muster-" + other);
  }

  /**
   * Takes the power away: first nothing leaves the host any more, then its processes end, and what
   * was in its memory and on its disks is gone.
   */
  public void powerOff(String name) throws IOException {
    unplug(name);
    end(name);
    delete(folder.resolve(name));
  }

  /** Reboots a host that lost power, with empty disks. Call from the process that started all. */
  public void powerOn(String name) throws IOException {
    plug(name);
    var all = new TreeSet<>(names());
    all.add(name);
    boot(name, List.copyOf(all));
  }

  /** Returns the path, from outside, to a file as the host sees it, also one in its memory. */
  public Path seen(String name, Path path) throws IOException {
    long pid = first(name).orElseThrow(() -> new IOException("no such host: name=" + name)).pid();
    return Path.of("/proc", "" + pid, "root").resolve(Path.of("/").relativize(path));
  }

  private Optional<ProcessHandle> first(String name) throws IOException {
    var file = folder.resolve(name).resolve("first");
    return Files.exists(file) ? living(Files.readString(file)) : Optional.empty();
  }

  /** The kernel ends the others with it, and only then itself. */
  private void end(String name) throws IOException {
    var first = first(name);
    if (first.isPresent()) {
      first.get().destroyForcibly();
      try {
        first.get().onExit().orTimeout(END_SECONDS, TimeUnit.SECONDS).join();
      } catch (CompletionException stuck) {
        throw new IOException(
            "a host did not shut down: name=" + name + " pid=" + first.get().pid(), stuck);
      }
    }
  }

  /** Ends them all and removes what was theirs. */
  @Override
  public void close() throws IOException {
    for (var name : names()) {
      end(name);
    }
    var spaces = Path.of("/run/netns");
    if (Files.isDirectory(spaces)) {
      try (var ours = Files.newDirectoryStream(spaces, mark() + "-*")) {
        for (var space : ours) {
          run(List.of("ip", "netns", "del", space.getFileName().toString()));
        }
      }
    }
    delete(folder);
  }

  private void endIfUp() {
    try {
      if (Files.exists(folder)) {
        close();
      }
    } catch (IOException | RuntimeException e) {
      System.err.println(
          "some hosts could not be removed: "
              + e.getMessage()
              + "; they are removed when hosts are next started");
    }
  }

  /** Removes the hosts whose owner process is gone. */
  private static void sweep() throws IOException {
    try (var sets = Files.newDirectoryStream(PLACE, MARK + "*")) {
      for (var set : sets) {
        var owner = set.resolve("owner");
        var identity = Files.exists(owner) ? Files.readString(owner) : "";
        if (!identity.isEmpty() && living(identity).isEmpty()) {
          new TestHosts(set).close();
        }
      }
    }
  }

  private static String identity(ProcessHandle process) {
    return process.pid()
        + " "
        + process.info().startInstant().map(i -> i.toEpochMilli()).orElse(0L);
  }

  private static Optional<ProcessHandle> living(String identity) {
    return ProcessHandle.of(Long.parseLong(identity.split(" ")[0]))
        .filter(ProcessHandle::isAlive)
        .filter(process -> identity(process).equals(identity));
  }

  private static List<String> script(String text, String... arguments) {
    var command = new ArrayList<>(List.of("sh", "-ec", text, "muster-hosts"));
    command.addAll(List.of(arguments));
    return command;
  }

  private static String run(List<String> command) throws IOException {
    var process = new ProcessBuilder(command).redirectErrorStream(true).start();
    process.getOutputStream().close();
    var said = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8).strip();
    try {
      if (process.waitFor() != 0) {
        throw new IOException("command=" + command.getFirst() + " said=" + said);
      }
      return said;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IOException("interrupted: command=" + command.getFirst(), e);
    }
  }

  private static void delete(Path folder) throws IOException {
    if (Files.isDirectory(folder)) {
      try (var paths = Files.walk(folder)) {
        for (var path : paths.sorted(Comparator.reverseOrder()).toList()) {
          Files.deleteIfExists(path);
        }
      }
    }
  }
}
