package dev.muster.cli;

import dev.muster.protocol.job.UserText;
import dev.muster.protocol.tls.Token;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.atomic.AtomicBoolean;

/** Tokens as users give them: the word itself, or a file that holds it. */
public final class Tokens {
  /**
   * The environment variable with the run's token. Ranks get a variable of the same name, which
   * does not hold a run token.
   */
  public static final String VARIABLE = "MUSTER_TOKEN";

  private static final String START = "mu1.";

  private static final AtomicBoolean WARNED = new AtomicBoolean();

  private Tokens() {}

  /** Returns the token that the environment gives; null if there is none. */
  public static Token given() {
    var text = System.getenv(VARIABLE);
    boolean meant = text != null && (text.startsWith(START) || text.contains("/"));
    return meant || isFileName() ? read(text, VARIABLE) : null;
  }

  /** Returns whether the variable names a file in the working folder, without a path. */
  static boolean isFileName() {
    var text = System.getenv(VARIABLE);
    return text != null && !text.contains("/") && new File(text).isFile();
  }

  /**
   * Reads a token that a user gave as a word or as a file.
   *
   * @param from the flag or variable that gave it, for error messages
   */
  static Token read(String text, String from) {
    try {
      var file = Path.of(text);
      boolean word = text.startsWith(START) || !Files.exists(file);
      if (!word && Files.isRegularFile(file)) {
        warnIfExposed(file);
      }
      return Token.parse(word ? text : UserText.read(file));
    } catch (UserText.UnreadableException unreadable) {
      throw UserError.usage("cannot read " + from + ": " + unreadable.getMessage());
    } catch (IllegalArgumentException bad) {
      throw UserError.usage("bad " + from + ": " + bad.getMessage());
    }
  }

  /** The user chose this file, and may be unable to change its mode, so Muster only warns. */
  private static void warnIfExposed(Path file) {
    try {
      FilePrivacy.here()
          .exposureOfGiven(file)
          .filter(_ -> !WARNED.getAndSet(true))
          .ifPresent(finding ->
              System.err.println(
                  "muster: "
                      + finding
                      + ", whose token lets them run programs as you; keep a new token in a file of"
                      + " your own with mode 0600"));
    } catch (IOException unnamed) {
      // An inherited descriptor has no path, and reading reports any other trouble.
    }
  }
}
