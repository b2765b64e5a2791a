package dev.muster.cli.launchers;

import dev.muster.cli.UserError;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;

/**
 * A parsed line of the {@code deepspeed} launcher.
 *
 * @param values by the flag's long name, spelled with dashes; a switch has an empty value
 * @param command the script and its arguments
 */
record DeepSpeedFlags(Map<String, String> values, List<String> command) {
  private static final Map<String, String> ALIASES =
      Map.of(
          "-H", "--hostfile",
          "-i", "--include",
          "-e", "--exclude",
          "-q", "--quiet",
          "-m", "--module",
          "-h", "--help",
          "--num-accelerators", "--num-gpus");

  private static final Set<String> SWITCHES =
      names(
          "help module no-python no-local-rank no-ssh no-ssh-check force-multi quiet save-pid"
              + " elastic-training bind-cores-to-rank");

  private static final Set<String> WITH_VALUE =
      names(
          "hostfile include exclude num-nodes num-gpus master-addr master-port node-rank launcher"
              + " launcher-args ssh-port log-level enable-each-rank-log autotuning venv-script"
              + " min-elastic-nodes max-elastic-nodes bind-core-list");

  static boolean has(String flag) {
    return takesValue(flag) || SWITCHES.contains(ALIASES.getOrDefault(flag, flag));
  }

  static boolean takesValue(String flag) {
    return WITH_VALUE.contains(ALIASES.getOrDefault(flag, flag));
  }

  static DeepSpeedFlags parse(List<String> words) {
    var values = new HashMap<String, String>();
    int next = 0;
    while (next < words.size() && Flag.is(words.get(next))) {
      var name = longName(Flag.name(words.get(next)));
      var flag = Flag.at(words, next, takesValue(name));
      if (takesValue(name) && flag.value() == null) {
        throw UserError.usage(spelled(name) + " needs a value");
      }
      values.put(name, takesValue(name) ? flag.value() : "");
      next += flag.words().size();
    }
    boolean delimiter = next < words.size() && words.get(next).equals("--");
    return new DeepSpeedFlags(values, words.subList(delimiter ? next + 1 : next, words.size()));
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

  /** DeepSpeed takes any abbreviation that fits one flag only. */
  private static String longName(String flag) {
    if (has(flag)) {
      return ALIASES.getOrDefault(flag, flag);
    }
    var fitting = new TreeSet<>(SWITCHES);
    fitting.addAll(WITH_VALUE);
    fitting.removeIf(name -> !name.startsWith(flag));
    if (fitting.size() != 1) {
      throw UserError.usage(
          "unknown flag of the deepspeed launcher: "
              + spelled(flag)
              + "; arguments of the script go after its name, Muster's flags before deepspeed");
    }
    return fitting.first();
  }

  private static Set<String> names(String list) {
    return Set.of(("--" + list.replace(" ", " --")).split(" "));
  }
}
