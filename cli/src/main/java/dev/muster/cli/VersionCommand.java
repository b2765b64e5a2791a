package dev.muster.cli;

import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.IVersionProvider;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Spec;

/** {@code muster version}. */
@Command(name = "version", description = "Print the versions of Muster and its JDK.")
final class VersionCommand implements Callable<Integer> {
  @Mixin private HelpOption help;
  @Spec private CommandSpec spec;

  @Override
  public Integer call() {
    List.of(new Lines().getVersion()).forEach(spec.commandLine().getOut()::println);
    return ExitCodes.SUCCESS;
  }

  /** What {@code muster --version} says, too. */
  static final class Lines implements IVersionProvider {
    @Override
    public String[] getVersion() {
      return new String[] {
        "muster " + Version.text() + Version.commit().map(c -> ", commit " + c).orElse(""),
        "java " + Runtime.version() + " (" + System.getProperty("java.home") + ")"
      };
    }
  }
}
