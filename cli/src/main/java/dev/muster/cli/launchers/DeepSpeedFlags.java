package dev.muster.cli.launchers;

import dev.muster.cli.UserError;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import picocli.CommandLine;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.Model.PositionalParamSpec;

/**
 * A parsed line of the {@code deepspeed} launcher.
 *
 * @param values by the flag's long name, spelled with dashes; a switch has an empty value
 * @param command the script and its arguments
 */
record DeepSpeedFlags(Map<String, String> values, List<String> command) {
  /** Each word is a flag: its name, and after a comma its alias. */
  private static final String SWITCHES =
      "--help,-h --module,-m --quiet,-q --no-python --no-local-rank --no-ssh --no-ssh-check"
          + " --force-multi --save-pid --elastic-training --bind-cores-to-rank";

  private static final String WITH_VALUE =
      "--hostfile,-H --include,-i --exclude,-e --num-nodes --num-gpus,--num-accelerators"
          + " --master-addr --master-port --node-rank --launcher --launcher-args --ssh-port"
          + " --log-level --enable-each-rank-log --autotuning --venv-script --min-elastic-nodes"
          + " --max-elastic-nodes --bind-core-list";

  static boolean has(String flag) {
    return takesValue(flag) || List.of(SWITCHES.split("[ ,]")).contains(flag);
  }

  static boolean takesValue(String flag) {
    return List.of(WITH_VALUE.split("[ ,]")).contains(flag);
  }

  static DeepSpeedFlags parse(List<String> words) {
    var spec = CommandSpec.create();
    Stream.of(SWITCHES.split(" ")).forEach(flag -> spec.addOption(option(flag, boolean.class)));
    Stream.of(WITH_VALUE.split(" ")).forEach(flag -> spec.addOption(option(flag, String.class)));
    spec.addPositional(PositionalParamSpec.builder().index("0..*").type(List.class).build());
    spec.parser()
        .abbreviatedOptionsAllowed(true) // as in DeepSpeed
        .allowOptionsAsOptionParameters(true)
        .overwrittenOptionsAllowed(true)
        .expandAtFiles(false)
        .stopAtPositional(true);
    try {
      var parsed = new CommandLine(spec).parseArgs(words.toArray(String[]::new));
      var values = new HashMap<String, String>();
      for (var flag : parsed.matchedOptions()) {
        values.put(flag.names()[0], flag.getValue() instanceof String value ? value : "");
      }
      return new DeepSpeedFlags(values, parsed.matchedPositionalValue(0, List.of()));
    } catch (CommandLine.ParameterException e) {
      throw UserError.usage(
          "bad flag of the deepspeed launcher: "
              + e.getMessage()
              + "; arguments of the script go after its name, Muster's flags before deepspeed");
    }
  }

  private static OptionSpec option(String flag, Class<?> type) {
    var names = Stream.of(flag.split(",")).flatMap(name -> Stream.of(name, spelled(name)));
    return OptionSpec.builder(names.distinct().toArray(String[]::new)).type(type).build();
  }

  /** Returns a name as DeepSpeed spells it. */
  static String spelled(String name) {
    return name.startsWith("--") ? "--" + name.substring(2).replace('-', '_') : name;
  }

  boolean given(String name) {
    return values.containsKey(name);
  }

  /** Returns the value of a flag. As in DeepSpeed, an empty one counts as not given. */
  Optional<String> text(String name) {
    return Optional.ofNullable(values.get(name)).filter(value -> !value.isEmpty());
  }

  /** Returns the value of a flag, or DeepSpeed's -1 for one that is not given. */
  int number(String name) {
    var text = text(name).orElse("-1");
    if (!text.matches("-1|\\d{1,6}")) {
      throw UserError.usage("bad " + spelled(name) + ": expected=a whole number actual=" + text);
    }
    return Integer.parseInt(text);
  }
}
