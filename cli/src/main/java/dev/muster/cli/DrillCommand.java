package dev.muster.cli;

import dev.muster.simulator.drill.Catalogue;
import dev.muster.simulator.gang.GangDrills;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Spec;

/** {@code muster drill}; its subcommands are classes of their own. */
@Command(
    name = "drill",
    description = "Simulate cluster failures against the real master and agent logic.",
    synopsisSubcommandLabel = "COMMAND",
    footer = {
      "",
      "Examples:",
      "  muster drill list",
      "  muster drill run nodes --seeds 1..20",
      "  muster drill run my-drill.conf",
      "  muster drill replay"
    },
    subcommands = {DrillCommand.ListCommand.class, DrillRunCommand.class, DrillReplayCommand.class})
final class DrillCommand implements Runnable {
  @Mixin private HelpOption help;
  @Spec private CommandSpec spec;

  @Override
  public void run() {
    spec.commandLine().usage(spec.commandLine().getOut());
  }

  /** {@code muster drill list}. */
  @Command(name = "list", description = "List the built-in drills and what they do.")
  static final class ListCommand implements Runnable {
    @Mixin private HelpOption help;
    @Spec private CommandSpec spec;

    @Override
    public void run() {
      for (var name : Catalogue.names()) {
        String about = Catalogue.about(Catalogue.text(name));
        spec.commandLine().getOut().printf("%-16s %s%n", name, about);
      }
      for (var name : GangDrills.names()) {
        String about = Catalogue.about(GangDrills.text(name));
        spec.commandLine().getOut().printf("%-16s %s%n", name, about);
      }
    }
  }
}
