package dev.muster.cli.kubernetes;

import static dev.muster.cli.kubernetes.Yaml.map;

import dev.muster.cli.UserError;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;

/**
 * The user and the capabilities of a pod. Any user but root passes the restricted Pod Security
 * level.
 *
 * @param user as {@code --user} takes it
 * @param capabilities to add, with or without {@code CAP_}
 */
record PodSecurity(String user, List<String> capabilities) {
  /** The names in capabilities(7). Kubernetes does not check them. */
  private static final Set<String> KNOWN =
      Set.of(
          """
          AUDIT_CONTROL AUDIT_READ AUDIT_WRITE BLOCK_SUSPEND BPF CHECKPOINT_RESTORE CHOWN
          DAC_OVERRIDE DAC_READ_SEARCH FOWNER FSETID IPC_LOCK IPC_OWNER KILL LEASE LINUX_IMMUTABLE
          MAC_ADMIN MAC_OVERRIDE MKNOD NET_ADMIN NET_BIND_SERVICE NET_BROADCAST NET_RAW PERFMON
          SETFCAP SETGID SETPCAP SETUID SYS_ADMIN SYS_BOOT SYS_CHROOT SYS_MODULE SYS_NICE SYS_PACCT
          SYS_PTRACE SYS_RAWIO SYS_RESOURCE SYS_TIME SYS_TTY_CONFIG SYSLOG WAKE_ALARM
          """
              .split("\\s+"));

  PodSecurity {
    capabilities =
        capabilities.stream()
            .map(name -> name.toUpperCase(Locale.ROOT).replaceFirst("^CAP_", ""))
            .distinct()
            .toList();
  }

  void check() {
    if (!user.matches("auto|(0|[1-9]\\d{0,9})(:\\d{1,10})?")) {
      throw UserError.usage("bad --user: expected UID, UID:GID or auto, actual=" + user);
    }
    for (var name : capabilities) {
      if (!KNOWN.contains(name)) {
        throw UserError.usage("bad --capability: expected a name such as IPC_LOCK, actual=" + name);
      } else if (!isRoot()) {
        throw UserError.usage(
            "--capability %s has no effect, as Kubernetes gives it only to root; add --user 0"
                .formatted(name));
      }
    }
  }

  private boolean isRoot() {
    return user.matches("0(:.*)?");
  }

  /** Root needs no fsGroup, which would take a shared volume's files from their group. */
  Map<String, Object> ofPod() {
    var ids = user.split(":");
    var id = user.equals("auto") ? null : Long.valueOf(ids[0]);
    var group = ids.length > 1 ? Long.valueOf(ids[1]) : id;
    return map(
        "runAsNonRoot",
        isRoot() ? null : true,
        "runAsUser",
        id,
        "runAsGroup",
        group,
        "fsGroup",
        isRoot() ? null : group,
        "fsGroupChangePolicy",
        "OnRootMismatch", // or each new pod would walk the whole volume
        "seccompProfile",
        map("type", "RuntimeDefault"));
  }

  Map<String, Object> ofInstaller() {
    return ofContainer(List.of());
  }

  Map<String, Object> ofNode() {
    return ofContainer(capabilities);
  }

  /** Root keeps the runtime's default set, without which it could not write to others' folders. */
  private Map<String, Object> ofContainer(List<String> added) {
    var changes = isRoot() ? map("add", added) : map("drop", List.of("ALL"));
    return map("allowPrivilegeEscalation", false, "capabilities", changes);
  }
}
