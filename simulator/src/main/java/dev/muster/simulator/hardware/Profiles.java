package dev.muster.simulator.hardware;

import com.typesafe.config.ConfigObject;
import dev.muster.protocol.job.NearestKey;
import dev.muster.protocol.job.Parsers;
import dev.muster.protocol.job.Problem;
import dev.muster.protocol.job.UserText;
import dev.muster.simulator.hocon.DrillException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/** The hardware profiles that come with the simulator, and those of a user's file. */
public final class Profiles {
  private static final List<String> NAMES =
      List.of("h100-2024", "llama3-h100", "a100-rsc1", "a100-rsc2", "h100-100k", "dlrover-a100");

  private Profiles() {}

  public static List<String> names() {
    return NAMES;
  }

  /**
   * @param name of a profile, a file, or {@code none}
   * @throws DrillException there is no such profile, or it is wrong
   */
  public static Optional<Profile> find(String name) {
    if (name.equals("none")) {
      return Optional.empty();
    }
    return Optional.of(ProfileReader.read(text(name), name));
  }

  /**
   * A profile of which some values are others.
   *
   * @param changes {@code like}, the name of that profile or a file, and what differs, with the
   *     keys of a profile
   * @param problems receives what is wrong with them
   * @return empty when anything is
   * @throws DrillException there is no such profile
   */
  public static Optional<Profile> changed(ConfigObject changes, List<Problem> problems) {
    var like = changes.get("like");
    var name = like == null ? Optional.<String>empty() : Parsers.text(like);
    if (name.isEmpty() || name.get().equals("none")) {
      throw new DrillException("expected { like = NAME, and what differs }; there are " + NAMES);
    }
    return ProfileReader.changed(
        text(name.get()), name.get(), changes.withoutKey("like").toConfig(), problems);
  }

  /** The file of a profile, comments included. */
  public static String text(String name) {
    try (var in =
        Profiles.class.getResourceAsStream("/dev/muster/simulator/hardware/" + name + ".conf")) {
      if (in != null) {
        return new String(in.readAllBytes(), StandardCharsets.UTF_8);
      }
      if (name.endsWith(".conf") && Files.isRegularFile(Path.of(name))) {
        return UserText.read(Path.of(name));
      }
      throw new DrillException(
          "no such hardware profile; nearest known: %s; there are %s, none, and files whose name ends in .conf"
              .formatted(NearestKey.of(name, NAMES), NAMES));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
