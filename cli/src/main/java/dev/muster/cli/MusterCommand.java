package dev.muster.cli;

import dev.muster.cli.container.ContainerProcess;
import dev.muster.cli.help.TerminalHelp;
import dev.muster.cli.launchers.LaunchLine;
import dev.muster.cli.process.JavaCommand;
import dev.muster.cli.process.SupervisorWatch;
import dev.muster.cli.ssh.SshNode;
import dev.muster.cli.torchrun.PetDefaults;
import dev.muster.protocol.job.UserPath;
import dev.muster.protocol.job.UserText;
import dev.muster.protocol.tls.Token;
import dev.muster.worker.link.OwnAddress;
import dev.muster.worker.process.QuickExit;
import java.io.PrintWriter;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.OptionSpec;

/** Entry point of {@code ./muster}. */
@Command(
    name = "muster",
    description = "Fault-tolerant distributed training: when a worker dies, training continues.",
    mixinStandardHelpOptions = false,
    versionProvider = VersionCommand.Lines.class,
    synopsisSubcommandLabel = "COMMAND",
    footer = {
      "Examples:",
      "  muster run --name llama --nproc-per-node 8 --elastic train.py",
      "  muster status llama",
      "  muster stop llama",
      "",
      "muster prepare caches classes so that runs and drills start faster.",
      "muster COMMAND -h shows a command's common options, and --help all of them."
    })
public final class MusterCommand implements Runnable {
  private static final List<Class<?>> COMMANDS =
      List.of(
          RunCommand.class,
          SlurmCommand.class,
          KubernetesCommand.class,
          ShimsCommand.class,
          ListCommand.class,
          StatusCommand.class,
          ConsoleCommand.class,
          TopCommand.class,
          StackCommand.class,
          StopCommand.class,
          DrainCommand.class,
          ReloadCommand.class,
          LogsCommand.class,
          FlightsCommand.class,
          CheckpointsCommand.class,
          CheckCommand.class,
          NewCommand.class,
          BenchCommand.class,
          DrillCommand.class,
          PlanCommand.class,
          MasterCommand.class,
          AgentCommand.class,
          TokenCommand.class,
          HostsCommand.class,
          VersionCommand.class,
          CompletionCommand.class,
          HelpCommand.class);

  private static final List<String> TAKE_COMMAND =
      List.of("run", "master", "slurm", "kubernetes", "reload");

  @CommandLine.Mixin private HelpOption help;

  @CommandLine.Option(
      names = {"-V", "--version"},
      versionHelp = true,
      description = "Show the version and exit.")
  private boolean version;

  @CommandLine.Spec private CommandLine.Model.CommandSpec spec;

  public static void main(String[] arguments) {
    ContainerProcess.reapOrphans();
    JavaCommand.unpackBelowCache();
    SupervisorWatch.start();
    OwnAddress.cacheNamesBriefly();
    var given = RawProcessArguments.whole(arguments);
    if (List.of(given).equals(List.of(SshNode.COMMAND))) {
      QuickExit.exit(call(SshNode::run));
    }
    AgentCommand.ofRun(given).ifPresent(agent -> QuickExit.exit(call(agent)));
    int code = MasterCommand.ofRun(given).map(MusterCommand::call).orElseGet(() -> execute(given));
    System.exit(code);
  }

  private static int execute(String[] arguments) {
    var line = commandLine(needed(arguments), arguments);
    try {
      return line.execute(words(line, withoutLauncher(line, arguments)));
    } catch (UserError error) {
      return report(error, line.getErr(), ExitCodes.FAILED);
    }
  }

  /** Reads the words that follow {@code muster run}, and runs nothing. */
  static RunCommand parseRun(List<String> words) {
    var arguments = Stream.concat(Stream.of("run"), words.stream()).toArray(String[]::new);
    var line = commandLine(needed(arguments), arguments);
    line.parseArgs(words(line, withoutLauncher(line, arguments)));
    return line.getSubcommands().get("run").getCommand();
  }

  /** Returns these words that follow {@code muster run}, with another launcher's line as flags. */
  static List<String> withoutLauncher(List<String> words) {
    var run = CommandLine.Model.CommandSpec.forAnnotatedObject(RunCommand.class);
    return new LaunchLine(run, System.getenv(), _ -> {}).translate(words);
  }

  /** Turns another launcher's line into flags of {@code muster run}. */
  private static String[] withoutLauncher(CommandLine line, String[] arguments) {
    if (arguments.length == 0 || !arguments[0].equals("run")) {
      return arguments;
    }
    var run = line.getSubcommands().get("run").getCommandSpec();
    var words =
        new LaunchLine(run, System.getenv(), line.getOut()::println)
            .translate(List.of(arguments).subList(1, arguments.length));
    return Stream.concat(Stream.of("run"), words.stream()).toArray(String[]::new);
  }

  private static int call(Callable<Integer> service) {
    try {
      return service.call();
    } catch (Exception error) {
      return report(error, new PrintWriter(System.err, true), ExitCodes.FAILED);
    }
  }

  /** What picocli is given. */
  static String[] words(CommandLine line, String[] arguments) {
    boolean takesCommand = arguments.length > 0 && TAKE_COMMAND.contains(arguments[0]);
    return takesCommand
        ? AtFiles.kept(line.getSubcommands().get(arguments[0]).getCommandSpec(), arguments)
        : arguments;
  }

  /** The command tree with our way of saying errors, as far as these arguments need it. */
  public static CommandLine commandLine(String... arguments) {
    return commandLine(COMMANDS, arguments);
  }

  static CommandLine commandLine(List<Class<?>> commands, String[] arguments) {
    var line = new CommandLine(new MusterCommand());
    commands.forEach(line::addSubcommand);
    if (arguments.length > 0 && arguments[0].equals("bench")) {
      BenchCommand.findMeasurements(line.getSubcommands().get("bench"));
    }
    line.setExpandAtFiles(!commands.equals(List.of(CheckCommand.class))); // left to parseRun
    line.setHelpSectionKeys(List.of("page"));
    line.setHelpSectionMap(Map.of("page", TerminalHelp::requested));
    line.setParameterExceptionHandler(MusterCommand::wrongUsage);
    line.setExecutionExceptionHandler(MusterCommand::failed);
    line.registerConverter(Path.class, text -> Path.of(UserPath.expand(text)));
    acceptUnderscores(line);
    line.getSubcommands().forEach(MusterCommand::configure);
    return line;
  }

  /** The command that is named, else all: reading the flags of all takes longer than most run. */
  static List<Class<?>> needed(String[] arguments) {
    for (var command : COMMANDS) {
      boolean named =
          arguments.length > 0 && command.getAnnotation(Command.class).name().equals(arguments[0]);
      if (named && command != HelpCommand.class) {
        return List.of(command);
      }
    }
    return COMMANDS;
  }

  /** What follows the first word that is no flag belongs to the user's program. */
  private static void configure(String name, CommandLine command) {
    switch (name) {
      case "run" -> command.setStopAtPositional(true).setDefaultValueProvider(new PetDefaults());
      case "master", "plan" -> command.setStopAtPositional(true);
      case "shims" -> command.setUnmatchedOptionsArePositionalParams(true);
      case "hosts" -> command.getSubcommands().get("run").setStopAtPositional(true);
      default -> {}
    }
  }

  @Override
  public void run() {
    spec.commandLine().usage(spec.commandLine().getOut());
  }

  /**
   * torchrun takes --nproc_per_node as well as --nproc-per-node: so do we, for every flag, without
   * showing both.
   */
  private static void acceptUnderscores(CommandLine command) {
    command.getSubcommands().values().forEach(MusterCommand::acceptUnderscores);
    for (var option : List.copyOf(command.getCommandSpec().options())) {
      for (var name : option.names()) {
        if (name.startsWith("--") && name.indexOf('-', 2) > 0) {
          var spelling = "--" + name.substring(2).replace('-', '_');
          command.getCommandSpec().addOption(hiddenTwin(option, spelling));
        }
      }
    }
  }

  private static OptionSpec hiddenTwin(OptionSpec option, String name) {
    return OptionSpec.builder(option).names(name).hidden(true).required(false).build();
  }

  private static int wrongUsage(CommandLine.ParameterException error, String[] arguments) {
    var command = error.getCommandLine();
    String message = Token.redact(UsageMessage.of(error, arguments));
    if (isDrill(command) && DrillJson.isAskedFor(arguments)) {
      DrillJson.print(DrillJson.error(message), command.getOut());
    }
    command.getErr().println("muster: " + message);
    command.getErr().println("See " + command.getCommandSpec().qualifiedName() + " --help");
    return isDrill(command) ? ExitCodes.BROKEN : ExitCodes.USAGE;
  }

  /** Where 2 means undecided. */
  private static boolean isDrill(CommandLine command) {
    return command.getCommandSpec().userObject() instanceof DrillRunCommand;
  }

  private static int failed(Exception error, CommandLine command, CommandLine.ParseResult parsed) {
    if (command.getCommand() instanceof RunCommand && error instanceof UserError) {
      ContainerProcess.reportEnd(error.getMessage());
    }
    return report(error, command.getErr(), isDrill(command) ? ExitCodes.BROKEN : ExitCodes.FAILED);
  }

  private static int report(Exception error, PrintWriter err, int internalErrorCode) {
    if (error instanceof UserError user) {
      err.println("muster: " + Token.redact(user.getMessage()));
      return user.exitCode();
    }
    if (error instanceof UserText.UnreadableException) {
      return report(UserError.usage("cannot read " + error.getMessage()), err, internalErrorCode);
    }
    err.println("muster: internal error, please report it");
    error.printStackTrace(err);
    return internalErrorCode;
  }
}
