package dev.muster.protocol.job;

import java.nio.file.Path;
import java.util.Map;
import java.util.function.Supplier;

/**
 * Where the files of a user go that belong to no run, by the XDG Base Directory Specification: what
 * may be removed at any time, what the user says for all runs, and what a program notes.
 *
 * @param environment variables of this process
 * @param home the user's folder
 */
public record UserFolders(Map<String, String> environment, Supplier<String> home) {
  private static final String OURS = "muster";

  /** Returns the folders of the user who runs this process. */
  public static UserFolders own() {
    return new UserFolders(System.getenv(), UserPath::home);
  }

  /** {@code ~/.cache/muster}: made anew when it is gone. */
  public Path cache() {
    return folder("XDG_CACHE_HOME", ".cache");
  }

  /** {@code ~/.config/muster}. */
  public Path configuration() {
    return folder("XDG_CONFIG_HOME", ".config");
  }

  /** {@code ~/.local/state/muster}. */
  public Path state() {
    return folder("XDG_STATE_HOME", ".local/state");
  }

  /** A relative path in such a variable is invalid, and to be ignored. */
  private Path folder(String variable, String otherwise) {
    var named = environment.getOrDefault(variable, "");
    var base = named.startsWith("/") ? Path.of(named) : Path.of(home.get(), otherwise);
    return base.resolve(OURS);
  }
}
