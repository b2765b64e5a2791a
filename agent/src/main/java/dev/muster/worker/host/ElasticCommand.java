package dev.muster.worker.host;

import dev.muster.worker.process.ProcessLauncher;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Puts the Python module {@code muster._launch} in front of a script that runs under {@code
 * --elastic}. That module follows the files that the script reads, and makes the script a managed
 * worker unless the script calls {@code muster.elastic} itself.
 */
public final class ElasticCommand {
  private static final List<String> LAUNCHER = List.of("-m", "muster._launch");
  private static final int SOURCE_BYTES_MAX = 4 << 20;
  private static final Pattern INTERPRETER = Pattern.compile("(.*/)?python[0-9.]*[a-z]*");
  private static final Pattern FLAGS = Pattern.compile("-[bBdOPqRsuv]+|-[WX].+");
  private static final Pattern SHEBANG =
      Pattern.compile("#! *(?:/usr/bin/env +)?(\\S*python[0-9.]*) *\\R");

  private static final Pattern IMPORTS_MUSTER =
      Pattern.compile(
          "^[ \\t]*(lazy +)?(import [\\w., ]*\\bmuster\\b|from muster\\b)", Pattern.MULTILINE);
  private static final Pattern CALLS_ELASTIC =
      Pattern.compile("^[ \\t]*(muster\\.)?elastic\\s*\\(", Pattern.MULTILINE);

  private ElasticCommand() {}

  /** Returns the command with the launcher; empty if it is to be started as it stands. */
  public static Optional<List<String>> launched(List<String> command) {
    return pythonLine(command)
        .map(line ->
            Stream.of(line.interpreter(), LAUNCHER, line.program()).flatMap(List::stream).toList());
  }

  /** Returns whether the command is a Python script that shows no call of muster.elastic. */
  public static boolean isUnchangedScript(List<String> command) {
    return pythonLine(command)
        .filter(line -> !callsElastic(source(line.program().getFirst())))
        .isPresent();
  }

  /**
   * A command that runs Python code from a file or a module.
   *
   * @param interpreter with its options
   * @param program the script, or {@code -m} and the module, with its arguments
   */
  public record PythonLine(List<String> interpreter, List<String> program) {}

  /** Splits a command; empty if it is no Python script or module. */
  public static Optional<PythonLine> pythonLine(List<String> command) {
    var words = new ArrayList<>(command);
    if (!INTERPRETER.matcher(words.getFirst()).matches() && !addInterpreter(words)) {
      return Optional.empty();
    }
    int program = afterOptions(words);
    if (program >= words.size()) {
      return Optional.empty();
    }
    var word = words.get(program);
    boolean module = word.equals("-m") && program + 1 < words.size();
    if (!module && word.startsWith("-")) {
      return Optional.empty();
    }
    return Optional.of(
        new PythonLine(words.subList(0, program), words.subList(program, words.size())));
  }

  /** Returns whether {@link #launched} has made this command. */
  static boolean isLaunched(List<String> command) {
    return Collections.indexOfSubList(command, LAUNCHER) > 0;
  }

  /**
   * Prepends the interpreter of an executable Python script, such as an installed package's
   * command.
   */
  private static boolean addInterpreter(List<String> words) {
    var path = ProcessLauncher.findOnPath(words.getFirst());
    var shebang = SHEBANG.matcher(path == null ? "" : source(path));
    if (!shebang.lookingAt()) {
      return false;
    }
    words.set(0, path);
    words.addFirst(shebang.group(1));
    return true;
  }

  private static int afterOptions(List<String> words) {
    int at = 1;
    while (at < words.size()) {
      if (words.get(at).equals("-W") || words.get(at).equals("-X")) {
        at++;
      } else if (!FLAGS.matcher(words.get(at)).matches()) {
        break;
      }
      at++;
    }
    return at;
  }

  private static boolean callsElastic(String source) {
    return IMPORTS_MUSTER.matcher(source).find() && CALLS_ELASTIC.matcher(source).find();
  }

  /** Empty if the file cannot be read; Python then reports why. */
  private static String source(String file) {
    try (var in = Files.newInputStream(Path.of(file))) {
      return new String(in.readNBytes(SOURCE_BYTES_MAX), StandardCharsets.ISO_8859_1);
    } catch (IOException | InvalidPathException unreadable) {
      return "";
    }
  }

  /** Returns whether the program is Python. */
  static boolean isInterpreter(String program) {
    return INTERPRETER.matcher(program).matches();
  }
}
