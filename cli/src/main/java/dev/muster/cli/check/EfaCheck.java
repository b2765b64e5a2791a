package dev.muster.cli.check;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Whether NCCL can use Amazon's EFA adapters, and abort connections on them. Both depend on the
 * network plugin aws-ofi-nccl, which is found as NCCL and the dynamic linker would find it.
 *
 * @param root the root of the file system
 */
record EfaCheck(Path root, Map<String, String> environment) {
  private static final String SUBJECT = "efa";
  private static final int[] ABORTS_SINCE = {1, 16};
  private static final Pattern BANNER = Pattern.compile("Initializing aws-ofi-nccl ([\\w.-]+)");
  private static final Pattern RELEASE = Pattern.compile("(\\d{1,4})\\.(\\d{1,4}).*");
  private static final List<String> SYSTEM_FOLDERS =
      List.of("/usr/lib64", "/usr/lib", "/usr/lib/x86_64-linux-gnu", "/usr/lib/aarch64-linux-gnu");
  private static final String UPGRADE = "; install aws-ofi-nccl 1.18 or later";

  /**
   * Returns the finding; empty on a host without such an adapter.
   *
   * @param needed whether the job has GPUs on several nodes
   * @param aborts whether its ranks outlive their communicators
   */
  Optional<Finding> look(boolean needed, boolean aborts) {
    if (files("/sys/class/infiniband").noneMatch(EfaCheck::isEfa)) {
      return Optional.empty();
    }
    var finding = version().map(found -> judge(found, aborts)).orElseGet(EfaCheck::absent);
    return Optional.of(
        needed || finding.verdict() == Finding.Verdict.OK
            ? finding
            : Finding.ok(SUBJECT, "only a job with GPUs on several nodes needs NCCL's plugin"));
  }

  private static boolean isEfa(Path adapter) {
    return text(adapter.resolve("device/uevent")).lines().anyMatch("DRIVER=efa"::equals);
  }

  private static Finding absent() {
    return Finding.warn(
        SUBJECT,
        "the host has EFA adapters, but NCCL finds no aws-ofi-nccl, so NCCL will use TCP"
            + UPGRADE
            + ", and name it in LD_LIBRARY_PATH or NCCL_NET_PLUGIN");
  }

  private static Finding judge(String version, boolean aborts) {
    var name = "aws-ofi-nccl " + version;
    var release = RELEASE.matcher(version);
    if (!aborts) {
      return Finding.ok(SUBJECT, name);
    }
    if (!release.matches()) {
      return Finding.warn(SUBJECT, name + ", of which it is unknown whether it aborts" + UPGRADE);
    }
    int[] numbers = {Integer.parseInt(release.group(1)), Integer.parseInt(release.group(2))};
    return Arrays.compare(numbers, ABORTS_SINCE) >= 0
        ? Finding.ok(SUBJECT, name)
        : Finding.warn(
            SUBJECT, name + " cannot abort cleanly, so a recovery may restart all ranks" + UPGRADE);
  }

  /** The variable lists paths, file names or suffixes. */
  private Optional<String> version() {
    var chosen = environment.getOrDefault("NCCL_NET_PLUGIN", "");
    var names = chosen.isEmpty() ? Stream.of("libnccl-net.so") : Stream.of(chosen.split(","));
    return names
        .flatMap(name -> Stream.of(name, "libnccl-net-" + name + ".so"))
        .flatMap(name -> library(name).stream())
        .flatMap(file -> BANNER.matcher(text(file)).results().map(found -> found.group(1)))
        .findFirst();
  }

  private Optional<Path> library(String name) {
    var paths = name.contains("/") ? Stream.of(name) : folders().map(folder -> folder + "/" + name);
    return paths.map(this::here).filter(Files::isRegularFile).findFirst();
  }

  private Stream<String> folders() {
    var named = Stream.of(environment.getOrDefault("LD_LIBRARY_PATH", "").split(":"));
    var configured =
        Stream.concat(files("/etc/ld.so.conf.d"), Stream.of(here("/etc/ld.so.conf")))
            .flatMap(file -> text(file).lines())
            .map(String::strip);
    return Stream.of(named, configured, SYSTEM_FOLDERS.stream())
        .flatMap(folders -> folders)
        .filter(folder -> folder.startsWith("/"));
  }

  private Stream<Path> files(String folder) {
    var names = here(folder).toFile().list();
    return names == null ? Stream.empty() : Stream.of(names).sorted().map(here(folder)::resolve);
  }

  private Path here(String path) {
    return path.startsWith("/") ? root.resolve(path.replaceFirst("^/+", "")) : Path.of(path);
  }

  /** Empty if it cannot be read. */
  private static String text(Path file) {
    try {
      return Files.readString(file, StandardCharsets.ISO_8859_1);
    } catch (IOException absent) {
      return "";
    }
  }
}
