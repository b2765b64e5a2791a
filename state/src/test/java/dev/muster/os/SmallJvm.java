package dev.muster.os;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;

/** A JVM that starts fast and stays small, on the class path of the tests. */
public final class SmallJvm {
  private SmallJvm() {}

  /** Returns the command line that runs this class. */
  public static List<String> command(Class<?> main, List<String> arguments) {
    var command = new ArrayList<String>();
    Collections.addAll(
        command,
        ProcessHandle.current().info().command().orElseThrow(),
        "-XX:+UseSerialGC",
        "-Xmx64m",
        "-XX:TieredStopAtLevel=1",
        "--enable-native-access=ALL-UNNAMED",
        "-cp",
        System.getProperty("java.class.path"),
        main.getName());
    command.addAll(arguments);
    return command;
  }
}
