package dev.muster.cli.check;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/**
 * A view of the working folder in which a command's writes go elsewhere. It needs a user namespace
 * and overlayfs, which many containers forbid.
 */
record Overlay(Path scratch) implements AutoCloseable {
  private static final String MOUNT =
      "mount -t overlay -o \"userxattr,lowerdir=.,upperdir=$1/upper,workdir=$1/work\" overlay"
          + " \"$PWD\" && cd \"$PWD\" && shift && exec \"$@\"";

  /** Returns whether this host allows the overlay. */
  boolean works() throws IOException, InterruptedException {
    Files.createDirectories(scratch.resolve("upper"));
    Files.createDirectories(scratch.resolve("work"));
    var probe = new ProcessBuilder(around(List.of("true")));
    return Invocation.of(probe, Duration.ofSeconds(10)).failure().isEmpty();
  }

  List<String> around(List<String> command) {
    var words = new ArrayList<>(List.of("env", "unshare", "--map-current-user", "--keep-caps"));
    words.addAll(List.of("--mount", "sh", "-c", MOUNT, "sh", scratch.toString()));
    words.addAll(command);
    return words;
  }

  /** The kernel leaves a folder that not even its owner may list. */
  @Override
  public void close() {
    var kernelFolder = scratch.resolve("work/work").toFile();
    kernelFolder.setReadable(true);
    kernelFolder.setWritable(true);
    kernelFolder.setExecutable(true);
  }
}
