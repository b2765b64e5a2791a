package dev.muster.cli.check;

import dev.muster.cli.console.Figures;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/**
 * Whether NCCL can use RDMA here: it must open an adapter and lock memory for it.
 *
 * @param root the root of the file system
 */
record RdmaCheck(Path root, Map<String, String> environment) {
  private static final String SUBJECT = "memlock";
  private static final int CAP_IPC_LOCK = 14;

  /** The defaults of Linux, 64 KiB and 8 MiB, do not hold the buffers of a few connections. */
  private static final long TOO_FEW_BYTES = 64L << 20;

  private static final String RAISE =
      "; set ulimit -l unlimited (Slurm: --propagate=NONE; Docker: --ulimit memlock=-1;"
          + " muster kubernetes: --user 0 --capability IPC_LOCK)";

  /**
   * Returns the finding.
   *
   * @param needed whether the job has GPUs on several nodes
   */
  Finding look(boolean needed) throws IOException {
    var soft = firstWord("proc/self/limits", "Max locked memory");
    long bytes = soft.equals("unlimited") || ignoresLimit() ? Long.MAX_VALUE : Long.parseLong(soft);
    var limit = bytes == Long.MAX_VALUE ? "unlimited" : Figures.bytes(bytes);
    if ("1".equals(environment.get("NCCL_IB_DISABLE"))) {
      return Finding.ok(SUBJECT, limit + "; NCCL_IB_DISABLE turns RDMA off");
    }
    long adapters =
        names("dev/infiniband").stream().filter(name -> name.startsWith("uverbs")).count();
    if (adapters == 0) {
      return needed && !names("sys/class/infiniband").isEmpty()
          ? Finding.warn(
              SUBJECT,
              "the host has RDMA adapters, but /dev/infiniband has none, so NCCL will use TCP;"
                  + " pass them to the container (Kubernetes: --resource rdma/NAME=1)")
          : Finding.ok(SUBJECT, limit + "; no RDMA adapter needs it");
    }
    if (allPortsDown()) {
      return needed
          ? Finding.warn(SUBJECT, "no RDMA port is active, so NCCL will use TCP; see ibstat")
          : Finding.ok(SUBJECT, limit + "; no RDMA port is active");
    }
    var text = limit + " for " + Figures.count(adapters, "RDMA adapter", "RDMA adapters");
    if (bytes == Long.MAX_VALUE) {
      return Finding.ok(SUBJECT, text);
    }
    return needed && bytes < TOO_FEW_BYTES
        ? Finding.fail(SUBJECT, text + ", so NCCL cannot register its buffers" + RAISE)
        : Finding.warn(SUBJECT, text + ", which NCCL can exceed across nodes" + RAISE);
  }

  /** False where a container hides their states. */
  private boolean allPortsDown() throws IOException {
    var states = new ArrayList<String>();
    for (var adapter : names("sys/class/infiniband")) {
      var ports = "sys/class/infiniband/" + adapter + "/ports/";
      for (var port : names(ports)) {
        states.add(Files.readString(root.resolve(ports + port + "/state")));
      }
    }
    return !states.isEmpty() && states.stream().noneMatch(state -> state.contains("ACTIVE"));
  }

  /** The kernel honours the capability only in the initial user namespace. */
  private boolean ignoresLimit() throws IOException {
    long effective = Long.parseUnsignedLong(firstWord("proc/self/status", "CapEff:"), 16);
    var users = root.resolve("proc/self/uid_map");
    return (effective >> CAP_IPC_LOCK & 1) == 1
        && (!Files.exists(users) || Files.readString(users).strip().endsWith(" 4294967295"));
  }

  private String firstWord(String file, String label) throws IOException {
    return Files.readAllLines(root.resolve(file)).stream()
        .filter(line -> line.startsWith(label))
        .map(line -> line.substring(label.length()).strip().split("\\s+")[0])
        .findFirst()
        .orElseThrow(() -> new IOException("/" + file + " has no line " + label));
  }

  private List<String> names(String folder) {
    var names = root.resolve(folder).toFile().list();
    return names == null ? List.of() : List.of(names);
  }
}
