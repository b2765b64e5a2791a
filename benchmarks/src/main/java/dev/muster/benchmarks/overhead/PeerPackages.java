package dev.muster.benchmarks.overhead;

import dev.muster.benchmarks.harness.Launch;
import dev.muster.benchmarks.harness.Resources;
import dev.muster.cli.process.Programs;
import dev.muster.protocol.job.UserFolders;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/** Installs a peer's pinned packages into Muster's cache. PyTorch stays that of the user. */
public final class PeerPackages {
  private PeerPackages() {}

  /** Returns the pin of the peer itself, the first in its file. */
  public static String release(Contender peer) throws IOException {
    return pins(peer).lines().filter(line -> !line.startsWith("#")).findFirst().orElseThrow();
  }

  /** Returns the folder for {@code PYTHONPATH}; installs only once for each Python and pins. */
  public static Path install(Contender peer, String python)
      throws IOException, InterruptedException {
    var pins = pins(peer);
    var version = Programs.output(List.of(python, "--version")).orElse("");
    var home =
        UserFolders.own()
            .cache()
            .resolve("peers")
            .resolve(peer.system() + "-" + Integer.toHexString((version + pins).hashCode()));
    var packages = home.resolve("site-packages");
    if (Files.exists(home.resolve("installed"))) {
      return packages;
    }
    Files.writeString(Files.createDirectories(home).resolve("pins.txt"), pins);
    run(home, List.of(python, "-m", "venv", "pip")); // the user's environment may have no pip
    var install = new ArrayList<>(List.of(home.resolve("pip/bin/python").toString()));
    install.addAll(
        List.of(
            "-m pip install --no-deps --upgrade --target site-packages -r pins.txt".split(" ")));
    if (peer == Contender.NVRX) {
      // Its wheel asks for glibc 2.39, for a CUPTI module that a restart does not load.
      var machine = System.getProperty("os.arch").replace("amd64", "x86_64");
      Stream.of("_2_39_", "_2_28_", "2014_")
          .forEach(glibc -> install.add("--platform=manylinux" + glibc + machine));
    }
    run(home, install);
    Files.writeString(home.resolve("installed"), "");
    return packages;
  }

  private static String pins(Contender peer) throws IOException {
    return Resources.text(PeerPackages.class, peer.system() + ".txt");
  }

  private static void run(Path home, List<String> command)
      throws IOException, InterruptedException {
    Testbed.run(Launch.of(command).in(home), home.resolve("install.log"), "its installation");
  }
}
