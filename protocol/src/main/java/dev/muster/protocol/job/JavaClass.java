package dev.muster.protocol.job;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * A Java class as the command of a job. Which JVM runs it, with which flags, is up to the
 * installation of each agent, so the job names neither.
 *
 * @param classPath the path to the user's classes and libraries
 * @param call name of the class and its arguments
 */
public record JavaClass(String classPath, List<String> call) {
  /** Stands where other commands have their program; no file can be meant. */
  private static final String MARK = "muster:java";

  private static final String SHARED_ARCHIVE = "-XX:SharedArchiveFile="; // of another class path

  /** What the job has as its command. */
  public List<String> command() {
    var words = new ArrayList<>(List.of(MARK, classPath));
    words.addAll(call);
    return words;
  }

  /** The inverse; empty: another kind of command. */
  public static Optional<JavaClass> of(List<String> command) {
    return command.size() > 2 && command.getFirst().equals(MARK)
        ? Optional.of(new JavaClass(command.get(1), command.subList(2, command.size())))
        : Optional.empty();
  }

  /**
   * As a JVM is started for it: the user's libraries come first, those of the installation serve
   * what they lack.
   *
   * @param trainer {@code java FLAGS -cp PATH CLASS} of the installation
   */
  public List<String> like(List<String> trainer) {
    int path = trainer.lastIndexOf("-cp") + 1;
    var words = new ArrayList<>(trainer.subList(0, path));
    words.removeIf(word -> word.startsWith(SHARED_ARCHIVE));
    words.add(classPath + java.io.File.pathSeparator + trainer.get(path));
    words.addAll(call);
    return words;
  }
}
