package dev.muster.benchmarks.released;

import dev.muster.cli.ExitCodes;
import dev.muster.cli.MusterCommand;
import dev.muster.master.job.end.ExitCode;
import dev.muster.protocol.job.Key;
import java.io.PrintWriter;
import java.io.Writer;
import java.nio.file.Path;
import java.util.List;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.stream.Stream;
import picocli.CommandLine;

/** Lists the commands, flags, configuration keys and exit codes of {@code muster}. */
final class CommandSurface {
  /** Numbers of arguments above this count as "any". */
  private static final int ARGUMENTS_MAX = 3;

  /** Commands that start no process; EMPTY stands for an empty folder. */
  private static final List<String> PROBES =
      List.of(
          "version",
          "run --help",
          "walk",
          "run --wrokers 2",
          "run --run-dir EMPTY/r1 --workers 0",
          "run --resume EMPTY/missing",
          "status EMPTY/missing",
          "checkpoints list EMPTY",
          "checkpoints verify EMPTY",
          "checkpoints export EMPTY --to EMPTY/model.safetensors",
          "drill run EMPTY/missing.conf",
          "drill run --wrong");

  private CommandSurface() {}

  /** For each flag: command, flag, fewest and most values. */
  static SortedSet<String> flags() {
    var lines = new TreeSet<String>();
    all(MusterCommand.commandLine("bench"))
        .map(CommandLine::getCommandSpec)
        .forEach(command -> {
          for (var option : command.options()) {
            for (var name : option.names()) {
              var arity = option.arity();
              lines.add(
                  "%s %s %d %d".formatted(command.qualifiedName(), name, arity.min(), arity.max()));
            }
          }
        });
    return lines;
  }

  /** The numbers of arguments that each command takes, and the words that its flags accept. */
  static SortedSet<String> commands() {
    var lines = new TreeSet<String>();
    for (var line : all(MusterCommand.commandLine("bench")).toList()) {
      var command = line.getCommandSpec();
      long fewest = command.positionalParameters().stream().mapToLong(p -> p.arity().min()).sum();
      long most = command.positionalParameters().stream().mapToLong(p -> p.arity().max()).sum();
      for (long n = fewest; n <= Math.min(most, ARGUMENTS_MAX); n++) {
        lines.add(command.qualifiedName() + " takes " + n + " arguments");
      }
      for (var option : command.options()) {
        var flag = command.qualifiedName() + " " + option.longestName();
        if (!option.required()) {
          lines.add(flag + " is optional");
        }
        if (option.typeInfo().isEnum()) {
          option.typeInfo().getEnumConstantNames().forEach(w -> lines.add(flag + " accepts " + w));
        }
      }
    }
    return lines;
  }

  private static Stream<CommandLine> all(CommandLine command) {
    return Stream.concat(
        Stream.of(command), command.getSubcommands().values().stream().flatMap(c -> all(c)));
  }

  /** Each key, and the words that it accepts where it takes one of several. */
  static SortedSet<String> keys() throws ReflectiveOperationException {
    var all = Class.forName("dev.muster.protocol.job.Keys").getDeclaredField("ALL");
    all.setAccessible(true);
    var lines = new TreeSet<String>();
    for (var each : (List<?>) all.get(null)) {
      var key = (Key<?>) each;
      lines.add(key.path());
      if (key.accepted().matches("[a-z-]+( or [a-z-]+)+")) {
        Stream.of(key.accepted().split(" or ")).forEach(w -> lines.add(key + " accepts " + w));
      }
    }
    return lines;
  }

  /** The codes by their names, and what some commands return. */
  static SortedSet<String> exitCodes(Path scratch) throws ReflectiveOperationException {
    var lines = new TreeSet<String>();
    for (var field : ExitCodes.class.getFields()) {
      lines.add("command " + field.getName() + ": " + field.get(null));
    }
    for (var field : ExitCode.class.getFields()) {
      lines.add("job " + field.getName() + ": " + field.get(null));
    }
    lines.add("command ended by SIGTERM: " + ExitCodes.signal(15));
    for (var probe : PROBES) {
      var words =
          Stream.of(probe.split(" "))
              .map(word -> word.replace("EMPTY", scratch.toString()))
              .toArray(String[]::new);
      var ignored = new PrintWriter(Writer.nullWriter());
      int code = MusterCommand.commandLine(words).setOut(ignored).setErr(ignored).execute(words);
      lines.add("muster " + probe + ": " + code);
    }
    return lines;
  }
}
