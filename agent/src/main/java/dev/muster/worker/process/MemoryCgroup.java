package dev.muster.worker.process;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * The memory cgroup of this process and its children, version 1 or 2: a container's, a pod's or a
 * Slurm job's. A file that cannot be read counts as absent.
 */
public final class MemoryCgroup {
  /** Version 1 writes "no limit" as the largest multiple of the page size. */
  private static final long UNLIMITED_BYTES = 1L << 62;

  /**
   * The lowest memory limit that applies.
   *
   * @param bytes 0 if none is visible
   * @param cgroup that sets it, else this process's own; empty without a memory cgroup
   */
  public record Limit(long bytes, String cgroup) {}

  private record Level(String name, Path folder) {}

  private final Path root;
  private final boolean version1;
  private final List<Level> levels = new ArrayList<>(); // own cgroup first, then its parents

  /**
   * Finds the cgroup.
   *
   * @param root the root of the file system that has {@code proc} and {@code sys}
   */
  public MemoryCgroup(Path root) {
    this.root = root;
    var memberships = lines(root.resolve("proc/self/cgroup"));
    var own = own(memberships, "memory");
    this.version1 = own.isPresent();
    Path mount = root.resolve(version1 ? "sys/fs/cgroup/memory" : "sys/fs/cgroup");
    String marker = version1 ? "memory.limit_in_bytes" : "memory.max";
    for (Path name = own.or(() -> own(memberships, "")).orElse(null);
        name != null;
        name = name.getParent()) {
      Path folder = mount.resolve(name.toString().substring(1));
      if (Files.exists(folder.resolve(marker))) { // a container sees its own cgroup as the top
        levels.add(new Level(name.toString(), folder));
      }
    }
  }

  private static Optional<Path> own(List<String> memberships, String controller) {
    return memberships.stream()
        .map(line -> line.split(":", 3))
        .filter(parts -> parts.length == 3 && List.of(parts[1].split(",")).contains(controller))
        .filter(parts -> parts[2].startsWith("/"))
        .map(parts -> Path.of(parts[2]).normalize())
        .findFirst();
  }

  /** Processes that the OOM killer ended in the cgroup, or without one on the host; -1: unknown. */
  public long oomKills() {
    Path file =
        levels.isEmpty()
            ? root.resolve("proc/vmstat")
            : levels.getFirst().folder().resolve(version1 ? "memory.oom_control" : "memory.events");
    return number(file, "oom_kill ").orElse(-1);
  }

  /**
   * Returns a warning with its remedy if the OOM killer would end all processes of the cgroup along
   * with one rank. Kubernetes asks for that under cgroup v2 since 1.28.
   */
  public Optional<String> groupKillWarning() {
    return levels.stream()
        .map(level -> level.folder().resolve("memory.oom.group"))
        .filter(file -> number(file, "").orElse(0) == 1)
        .findFirst()
        .map(file ->
            ("a rank that runs out of host memory takes the whole container with it, since %s is"
                    + " 1; Muster then recovers as from a lost node. To lose only the rank, set"
                    + " singleProcessOOMKill: true for the kubelet (Kubernetes 1.32 or newer)")
                .formatted(file));
  }

  /** Read at each call, since a pod can be resized. */
  public Limit limit() {
    if (levels.isEmpty()) {
      return new Limit(0, "");
    }
    long lowest = UNLIMITED_BYTES;
    String cgroup = levels.getFirst().name();
    for (var level : levels) {
      Path file = level.folder().resolve(version1 ? "memory.limit_in_bytes" : "memory.max");
      long bytes = number(file, "").orElse(UNLIMITED_BYTES);
      if (bytes < lowest) {
        lowest = bytes;
        cgroup = level.name();
      }
    }
    if (version1) { // includes parents that a container cannot see
      Path stat = levels.getFirst().folder().resolve("memory.stat");
      lowest = Math.min(lowest, number(stat, "hierarchical_memory_limit ").orElse(lowest));
    }
    return new Limit(lowest < UNLIMITED_BYTES ? lowest : 0, cgroup);
  }

  private static OptionalLong number(Path file, String prefix) {
    for (String line : lines(file)) {
      if (line.startsWith(prefix)) {
        try {
          return OptionalLong.of(Long.parseLong(line.substring(prefix.length()).strip()));
        } catch (NumberFormatException max) {
          return OptionalLong.empty();
        }
      }
    }
    return OptionalLong.empty();
  }

  private static List<String> lines(Path file) {
    try {
      return Files.readAllLines(file);
    } catch (IOException absent) {
      return List.of();
    }
  }
}
