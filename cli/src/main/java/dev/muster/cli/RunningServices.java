package dev.muster.cli;

import dev.muster.cli.process.JavaCommand;
import dev.muster.cli.torchrun.PythonClient;
import dev.muster.master.MasterMain;
import dev.muster.master.wiring.MasterGroup;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.RunId;
import dev.muster.protocol.job.NodeLine;
import dev.muster.protocol.run.RunFolder;
import dev.muster.worker.host.AgentMain;
import dev.muster.worker.host.Credentials;
import dev.muster.worker.host.InstalledDefaults;
import dev.muster.worker.link.OwnAddress;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.util.List;

/**
 * What {@code muster master} and {@code muster agent} do once their flags are read; each runs to
 * its end and gives its exit code.
 */
final class RunningServices {
  private RunningServices() {}

  static int master(RunFolder folder, HostPort listen, MasterMain.Input input, MasterGroup group) {
    return MasterMain.run(
        new MasterMain.Options(folder, listening(listen), input, Tokens.given(), group));
  }

  static int agent(
      RunId run,
      RunFolder folder,
      List<HostPort> join,
      Path secret,
      Credentials credentials,
      int slots,
      NodeId node,
      List<String> domains,
      String host,
      InetSocketAddress reachedAt,
      boolean showsOutput,
      NodeLine line,
      boolean isStartedByRun) {
    return AgentMain.run(
        new AgentMain.Options(
            run,
            folder,
            join.isEmpty() ? null : address(join.getFirst()),
            secret,
            credentials,
            node,
            slots,
            domains,
            host,
            reachedAt,
            shipped(),
            masters(join),
            showsOutput,
            line,
            isStartedByRun));
  }

  /** Returns {@link AgentMain.Options#masters} for what {@code --join} says. */
  private static List<String> masters(List<HostPort> join) {
    return switch (join.size()) {
      case 0 -> null;
      case 1 -> List.of();
      default -> join.stream().map(HostPort::text).toList();
    };
  }

  private static InstalledDefaults shipped() {
    return new InstalledDefaults(
        JavaCommand.trainer("dev.muster.trainer.Main"),
        PythonClient.folder(System.getProperty("muster.home")).orElse(null));
  }

  /** Where to listen for what a user typed. */
  static InetSocketAddress listening(HostPort at) {
    try {
      return OwnAddress.listening(at.host(), at.port());
    } catch (IllegalArgumentException bad) {
      throw UserError.usage("bad --listen: " + bad.getMessage());
    }
  }

  private static InetSocketAddress address(HostPort at) {
    return new InetSocketAddress(at.host(), at.port());
  }
}
