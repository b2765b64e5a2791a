package dev.muster.cli;

import dev.muster.protocol.job.NonUtf8Arguments;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** The arguments of this process as the kernel has them: a JVM loses bytes that are not UTF-8. */
final class RawProcessArguments {
  private static final char LOST = 0xfffd;

  private RawProcessArguments() {}

  /**
   * With all bytes of each.
   *
   * @param arguments as {@code main} got them, the last words of the command line
   */
  static String[] whole(String[] arguments) {
    if (List.of(arguments).stream().allMatch(word -> word.indexOf(LOST) < 0)) {
      return arguments;
    }
    try {
      var given = words(Files.readAllBytes(Path.of("/proc/self/cmdline")));
      int others = given.size() - arguments.length;
      var whole = arguments.clone();
      for (int i = 0; i < whole.length; i++) {
        whole[i] = whole[i].indexOf(LOST) < 0 ? whole[i] : given.get(others + i);
      }
      return whole;
    } catch (IOException | IndexOutOfBoundsException unknown) {
      return arguments;
    }
  }

  /** Each word ends with a zero. */
  static List<String> words(byte[] commandLine) {
    var words = new ArrayList<String>();
    var word = new ByteArrayOutputStream();
    for (byte b : commandLine) {
      if (b == 0) {
        words.add(NonUtf8Arguments.decode(word.toByteArray()));
        word.reset();
      } else {
        word.write(b);
      }
    }
    return words;
  }
}
