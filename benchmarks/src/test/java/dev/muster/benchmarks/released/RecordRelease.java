package dev.muster.benchmarks.released;

import java.nio.file.Files;
import java.nio.file.Path;

/** Records what the version on the class path offers; {@code scripts/record-release.sh} runs it. */
final class RecordRelease {
  private RecordRelease() {}

  /** Arguments: the built checkout, the folder to write, an empty folder for scratch files. */
  public static void main(String[] arguments) throws Exception {
    var checkout = Path.of(arguments[0]);
    var to = Files.createDirectories(Path.of(arguments[1]));
    ApiJar.write(checkout, to.resolve("api.jar"));
    Files.write(
        to.resolve("application.conf"), Files.readAllBytes(checkout.resolve("application.conf")));
    Files.write(to.resolve("flags.txt"), CommandSurface.flags());
    for (var surface : Surface.values()) {
      var scratch = Files.createDirectory(Path.of(arguments[2], surface.name()));
      Files.write(to.resolve(surface.file()), surface.list(scratch));
    }
  }
}
