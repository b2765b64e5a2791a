package dev.muster.cli;

import java.util.List;
import java.util.regex.Pattern;
import picocli.AutoComplete;
import picocli.CommandLine;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.Model.PositionalParamSpec;

/**
 * What bash and zsh read to complete commands, flags, runs and files. Runs and files are looked up
 * by the shell at the moment it is asked.
 */
final class CompletionScript {
  private static final String RUNS = "@runs@";
  private static final String FILES = "@files@";

  /** Names of runs as commands find them; a master was here where there is a job. */
  private static final String FUNCTIONS =
      """

      function _muster_runs() {
        local job
        for job in runs/*/job.conf; do
          if [ -f "$job" ]; then job=${job%/job.conf}; echo "${job#runs/}"; fi
        done
      }
      """;

  private static final Pattern LOOKED_UP =
      Pattern.compile("(?m)^  local (\\w+)=\\((\"@(?:runs|files)@\".*)\\) #.*$");

  private CompletionScript() {}

  static String bash(CommandLine muster) {
    fill(muster);
    var script = AutoComplete.bash("muster", muster);
    var filled =
        LOOKED_UP
            .matcher(script)
            .replaceAll(
                """
                  local IFS=\\$'\\\\n'
                  type compopt &>/dev/null && compopt -o filenames
                  local $1=( $2 )
                  IFS=\\$' \\\\t\\\\n'\
                """)
            .replace('"' + RUNS + '"', "$(_muster_runs)")
            .replace('"' + FILES + '"', "$(compgen -f -- \"${curr_word}\")");
    int start = filled.indexOf("\n# CompWordsContainsArray");
    return filled.substring(0, start) + FUNCTIONS + filled.substring(start);
  }

  /**
   * Returns the script for zsh. It runs compinit only if that has not run yet, and leaves aliases
   * alone.
   */
  static String zsh(CommandLine muster) {
    return "(( $+functions[compdef] )) || { autoload -U +X compinit && compinit -u }\n"
        + bash(muster).replaceFirst("(?m)^ *# Make alias .*\n *setopt COMPLETE_ALIASES\n", "");
  }

  /** Tells by its label what a word is. */
  private static List<String> candidates(String label) {
    return switch (label) {
      case "RUN" -> List.of(RUNS);
      case "RUN|FOLDER|URI" -> List.of(RUNS, FILES);
      case "COMMAND", "DRILL" -> List.of(FILES);
      default -> List.of();
    };
  }

  private static void fill(CommandLine line) {
    var command = line.getCommandSpec();
    for (var word : List.copyOf(command.positionalParameters())) {
      fill(command, word);
    }
    for (var option : List.copyOf(command.options())) {
      fill(command, option);
    }
    line.getSubcommands().values().forEach(CompletionScript::fill);
  }

  private static void fill(CommandSpec command, PositionalParamSpec word) {
    var found = candidates(word.paramLabel());
    if (!found.isEmpty()) {
      command.remove(word);
      command.add(PositionalParamSpec.builder(word).completionCandidates(found).build());
    }
  }

  private static void fill(CommandSpec command, OptionSpec option) {
    var found = candidates(option.paramLabel());
    if (!found.isEmpty()) {
      command.remove(option);
      command.add(OptionSpec.builder(option).completionCandidates(found).build());
    }
  }
}
