package dev.muster.cli.process;

import dev.muster.protocol.ExitEvidence;
import dev.muster.worker.process.MemoryCgroup;
import java.nio.file.Path;

/** Finds out whether the kernel has killed a master or an agent for lack of memory. */
final class OutOfMemory {
  private static final int KILLED = 137;

  private final MemoryCgroup cgroup;
  private long oomKills;

  /** Watches the cgroup of this process, which its children share. */
  OutOfMemory() {
    this(Path.of("/"));
  }

  OutOfMemory(Path root) {
    cgroup = new MemoryCgroup(root);
    oomKills = cgroup.oomKills();
  }

  /** Returns what to append to the description of an exit; empty unless memory ran out. */
  String remark(int exitValue) {
    long before = oomKills;
    oomKills = cgroup.oomKills();
    var limit = cgroup.limit();
    boolean ranOut = exitValue == KILLED && oomKills > before;
    return new ExitEvidence(-1, ranOut, oomKills, limit.bytes(), limit.cgroup(), false).remark();
  }
}
