package dev.muster.simulator.gang;

import com.typesafe.config.ConfigException;
import com.typesafe.config.ConfigFactory;
import com.typesafe.config.ConfigParseOptions;
import dev.muster.protocol.job.ConfigFile;
import dev.muster.simulator.hocon.DrillException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/** Finds drills of gangs: those that come with the simulator, and files. */
public final class GangDrills {
  private static final List<String> NAMES = List.of("gangs", "gangs-2048", "gangs-islands");

  private GangDrills() {}

  /** Returns the names of the gang drills that come with the simulator. */
  public static List<String> names() {
    return NAMES;
  }

  /** The file of a drill, comments included. */
  public static String text(String name) {
    var resource = "/dev/muster/simulator/drills/" + name + ".conf";
    try (var in = GangDrills.class.getResourceAsStream(resource)) {
      return new String(in.readAllBytes(), StandardCharsets.UTF_8);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /**
   * A drill by its name, or of a file that has {@code islands}; empty: it is a drill of another
   * kind, or none.
   *
   * @throws DrillException it is one of gangs, and something in it is wrong
   */
  public static Optional<GangDrill> find(String nameOrFile) {
    var file = Path.of(nameOrFile);
    if (!Files.isRegularFile(file)) {
      return NAMES.contains(nameOrFile)
          ? Optional.of(parse(text(nameOrFile), nameOrFile))
          : Optional.empty();
    }
    try {
      var own = ConfigFile.parse(file);
      return own.root().containsKey("islands")
          ? Optional.of(GangDrillReader.read(own))
          : Optional.empty();
    } catch (ConfigException e) {
      return Optional.empty(); // the next reader of the file reports the error
    }
  }

  static GangDrill parse(String text, String origin) {
    var options = ConfigParseOptions.defaults().setOriginDescription(origin);
    return GangDrillReader.read(ConfigFactory.parseString(text, options));
  }
}
