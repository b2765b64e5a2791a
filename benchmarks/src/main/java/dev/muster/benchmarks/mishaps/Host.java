package dev.muster.benchmarks.mishaps;

import dev.muster.benchmarks.harness.Launch;
import dev.muster.benchmarks.harness.Logs;
import dev.muster.benchmarks.harness.Processes;
import dev.muster.benchmarks.harness.Wait;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;

/**
 * Namespaces that stand for one host, with its own name, processes, network and {@code /dev/shm},
 * and a small volume for the checkpoints. Its process 1 is a shell that reads this class's
 * commands, so all its processes end when the campaign does.
 */
final class Host implements AutoCloseable {
  /** The mount points, as the shell names them. */
  static final String DISK = "job/disk";

  static final String SHM = "/dev/shm";

  private static final String SIZE = "size=2g";
  private static final Wait FOR_DEATH = Wait.every(Duration.ofMillis(20), Duration.ofMinutes(1));

  private final Path folder;
  private final Process shell;
  private final ProcessHandle init;
  private Process launcher;

  /** Starts a host, whose volume has the files that the previous host of this folder has left. */
  Host(String name, Path folder) throws IOException {
    this.folder = folder;
    shell =
        Launch.program("unshare", "-mnpuf", "--mount-proc", "--kill-child", "bash")
            .in(folder)
            .builder()
            .redirectError(ProcessBuilder.Redirect.appendTo(folder.resolve("host.log").toFile()))
            .start();
    run("ip link set lo up && hostname %s && mkdir -p volume stored %s", name, DISK);
    run("echo 127.0.0.1 localhost %s >hosts && mount --bind hosts /etc/hosts", name);
    // The JVMs of all hosts have the same few process ids, which name their files in this folder.
    run("mkdir -p /tmp/hsperfdata_root && mount -t tmpfs jvm /tmp/hsperfdata_root");
    run("mount -t tmpfs -o %s shm %s && mount -t tmpfs -o %1$s disk volume", SIZE, SHM);
    run("cp -a stored/. volume && mount --bind volume %s", DISK);
    init = shell.children().findFirst().orElseThrow();
  }

  /** Returns the path under which the campaign sees an absolute path of this host. */
  Path view(Path path) {
    return Path.of("/proc/" + init.pid() + "/root" + path);
  }

  /** Returns the content of the volume, also while the job cannot see it. */
  Path volume() {
    return view(folder.resolve("volume"));
  }

  /** Starts a launcher in the job's folder, in a session of its own, as a scheduler does. */
  Process start(Launch line, Path log) throws IOException {
    var enter = List.of("nsenter", "-t", "" + init.pid(), "-m", "-n", "-p", "-u");
    // A shell starts its background jobs with SIGINT ignored, and their children inherit that.
    var session = List.of("setsid", "env", "--default-signal=INT", "-C", folder + "/job");
    launcher = line.under(session).under(enter).start(log);
    launcher.getOutputStream().close();
    return launcher;
  }

  void terminateLauncher() {
    launcher.children().forEach(ProcessHandle::destroy);
  }

  void interruptLauncherGroup() throws IOException {
    signal("INT", launcher.children().map(leader -> -leader.pid()));
  }

  void signalAll(String name) throws IOException {
    signal(name, processes().map(ProcessHandle::pid));
    if (name.equals("CONT")) {
      signal(name, Stream.of(launcher.pid())); // nsenter stops when its child does.
    }
  }

  void killAll() throws IOException {
    FOR_DEATH.until(() -> {
      signal("KILL", processes().map(ProcessHandle::pid));
      return processes().findAny().isEmpty();
    });
  }

  private Stream<ProcessHandle> processes() {
    return Stream.concat(launcher.descendants(), init.descendants());
  }

  /** A process may have ended since it was listed, so a failure is no error. */
  private static void signal(String name, Stream<Long> pids) throws IOException {
    Launch.program("bash", "-c", "kill -s \"$0\" -- \"$@\" || :", name).with(pids.toArray()).run();
  }

  /** Lets another program take all free space. The file system shrinks first, to save memory. */
  void fill(String mount) throws IOException {
    run("mount -o remount,size=$(($(df -k --output=used %s | tail -1) + 16384))k %1$s", mount);
    run("! cat /dev/zero >%s/other", mount);
  }

  void free(String mount) throws IOException {
    run("rm -f %s/other && mount -o remount,%s %1$s", mount, SIZE);
  }

  /** Leaves an empty mount point that cannot be written, as a lost network mount does. */
  void hide(String mount) throws IOException {
    run("mount -t tmpfs -o ro absent %s", mount);
  }

  void reveal(String mount) throws IOException {
    run("umount -l %s", mount);
  }

  /** A folder in which a process creates a file at this moment stays. */
  void emptyShm() throws IOException {
    run("rm -rf %s/* || :", SHM);
  }

  private void run(String pattern, Object... values) throws IOException {
    var command = pattern.formatted(values);
    shell.outputWriter().append("{ " + command + "; } >&2 </dev/null; echo $?\n").flush();
    if (!"0".equals(shell.inputReader().readLine())) {
      throw new IOException(command + " has failed: " + Logs.tail(folder.resolve("host.log"), 3));
    }
  }

  /** Ends all processes, and leaves the volume's content in the folder {@code stored}. */
  @Override
  public void close() throws IOException {
    try {
      if (launcher != null) {
        killAll();
      }
      run("rm -rf stored volume/other && cp -a volume stored");
      shell.getOutputStream().close();
    } finally {
      Processes.awaitOrKill(shell, FOR_DEATH.limit());
    }
  }
}
