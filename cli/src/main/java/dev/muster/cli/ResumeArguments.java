package dev.muster.cli;

import java.util.List;
import java.util.Stack;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import picocli.CommandLine.IParameterConsumer;
import picocli.CommandLine.MissingParameterException;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.CommandSpec;

/**
 * Reads and checks {@code --resume-args} and {@code --resume-glob}. The ranks fill in the
 * placeholders, in {@code muster_resume.py}.
 */
final class ResumeArguments implements IParameterConsumer {
  private static final List<String> OF_ARGUMENTS =
      List.of("{file}", "{folder}", "{step}", "{rank}");
  private static final List<String> OF_GLOB = List.of("{step}", "{rank}");

  /** Hydra's {@code ${key}} and {@code {key:value}}, JSON and doubled braces are the script's. */
  private static final Pattern PLACEHOLDER =
      Pattern.compile("(?<![${])\\{(?:[A-Za-z_]\\w*|(?:file|folder|step|rank):\\d+d)}");

  private static final Pattern VARIES = Pattern.compile("[*?\\[]|\\{step}");

  /** Takes the next word even if it is the name of one of Muster's own options. */
  @Override
  public void consumeParameters(Stack<String> words, ArgSpec option, CommandSpec command) {
    if (words.isEmpty()) {
      throw new MissingParameterException(
          command.commandLine(), option, "--resume-args needs a value, such as '--resume {file}'");
    }
    option.setValue(words.pop());
  }

  /**
   * Refuses at the start what would otherwise go wrong only at the first restart.
   *
   * @throws UserError the values cannot name a checkpoint
   */
  static void check(String arguments, String glob) {
    requireKnown("--resume-args", arguments, OF_ARGUMENTS);
    requireKnown("--resume-glob", glob, OF_GLOB);
    if (VARIES.matcher(glob).find()) {
      return;
    }
    if (PLACEHOLDER.matcher(arguments).results().anyMatch(one -> one.group().equals("{step}"))) {
      throw UserError.usage(
          "--resume-args takes {step} from the checkpoint's name, so --resume-glob has to say where"
              + " it stands, as in 'out/model-{step}.pt'");
    }
    if (glob.contains("{rank}")) {
      throw UserError.usage(
          "with --resume-glob '%s' each save overwrites the last, so a kill may leave the ranks"
                  .formatted(glob)
              + " with files of different steps; put the step into their names, as in"
              + " 'out/step{step}-rank{rank}.pt'");
    }
  }

  private static void requireKnown(String flag, String value, List<String> known) {
    var unknown =
        PLACEHOLDER
            .matcher(value)
            .results()
            .map(match -> match.group())
            .filter(name -> !known.contains(name))
            .collect(Collectors.joining(", "));
    if (!unknown.isEmpty()) {
      throw UserError.usage(
          "%s has no placeholder %s; it knows %s"
              .formatted(flag, unknown, String.join(", ", known)));
    }
  }
}
