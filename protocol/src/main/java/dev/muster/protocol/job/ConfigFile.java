package dev.muster.protocol.job;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigException;
import com.typesafe.config.ConfigFactory;
import com.typesafe.config.ConfigIncludeContext;
import com.typesafe.config.ConfigIncluder;
import com.typesafe.config.ConfigIncluderFile;
import com.typesafe.config.ConfigObject;
import com.typesafe.config.ConfigOrigin;
import com.typesafe.config.ConfigOriginFactory;
import com.typesafe.config.ConfigParseOptions;
import java.io.File;
import java.nio.file.Files;
import java.nio.file.Path;

/** Parses a HOCON file that a user has written, and the files that it includes, within limits. */
public final class ConfigFile {
  static final int INCLUDES_MAX = 32;

  private final HoconLimits limits = new HoconLimits();
  private int includes;

  private ConfigFile() {}

  /**
   * Returns the file's configuration, unresolved.
   *
   * @throws ConfigException the file cannot be read, is no HOCON, or is past a limit
   */
  public static Config parse(Path file) {
    return Substitutions.requireBounded(new ConfigFile().file(file));
  }

  /**
   * Like {@link #parse(Path)}, for a text that has been read already.
   *
   * @param origin the name of the text's file, or another name for messages
   */
  public static Config parse(String text, String origin) {
    return Substitutions.requireBounded(new ConfigFile().text(text, origin));
  }

  /** Where a value stands: file and line. */
  static String place(ConfigOrigin origin) {
    return origin.description().replaceFirst(": ([0-9]+)(-[0-9]+)?$", ":$1");
  }

  static ConfigException problem(String origin, int line, String cause) {
    return new ConfigException.Parse(
        ConfigOriginFactory.newSimple(origin).withLineNumber(line), cause);
  }

  private Config file(Path file) {
    String text;
    try {
      text = UserText.read(file);
    } catch (UserText.UnreadableException e) {
      throw problem(file.toString(), e.line(), e.reason());
    }
    return text(text, file.toString());
  }

  private Config text(String text, String origin) {
    limits.check(text, origin);
    var options = ConfigParseOptions.defaults().setOriginDescription(origin);
    return ConfigFactory.parseString(text, options.setIncluder(new Includer(origin)));
  }

  /** Reads included files within the same limits. */
  private final class Includer implements ConfigIncluder, ConfigIncluderFile {
    private final String origin;

    private Includer(String origin) {
      this.origin = origin;
    }

    @Override
    public ConfigIncluder withFallback(ConfigIncluder fallback) {
      return this;
    }

    @Override
    public ConfigObject include(ConfigIncludeContext context, String name) {
      return includeFile(context, Path.of(origin).resolveSibling(name).toFile());
    }

    /** As HOCON specifies, the extension may be left out, and the file may be absent. */
    @Override
    public ConfigObject includeFile(ConfigIncludeContext context, File named) {
      if (++includes > INCLUDES_MAX) {
        throw problem(
            origin,
            -1,
            "more than %d files are included; does %s include itself?"
                .formatted(INCLUDES_MAX, named));
      }
      for (var extension : new String[] {"", ".conf", ".json"}) {
        var file = Path.of(named + extension);
        if (Files.isRegularFile(file)) {
          return file(file).root();
        }
      }
      if (!context.parseOptions().getAllowMissing()) {
        throw problem(origin, -1, "the required file " + named + " does not exist");
      }
      return ConfigFactory.empty().root();
    }
  }
}
