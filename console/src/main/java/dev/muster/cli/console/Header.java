package dev.muster.cli.console;

import dev.muster.protocol.job.ShellLine;
import java.util.List;
import java.util.stream.Stream;

/** The first words of a run. Pure. */
public final class Header {
  private Header() {}

  /**
   * What is trained by whom, and where its files are.
   *
   * @param preload whether ranks are forked from a parent, and why not; empty: they never are
   */
  public static List<String> lines(
      String model,
      String data,
      int workers,
      int spares,
      String devices,
      String preload,
      String folder) {
    return Stream.of(
            "model    " + model,
            "data     " + data,
            "workers  "
                + workers
                + (spares > 0 ? " + " + Figures.count(spares, "warm spare", "warm spares") : ""),
            "devices  " + devices,
            preload.isEmpty() ? "" : "preload  " + preload,
            "files    " + folder)
        .filter(line -> !line.isEmpty())
        .toList();
  }

  /** Where a master that was started by itself listens, and where its files are. */
  public static List<String> master(String address, String folder, String log) {
    return List.of("master   " + address, "files    " + folder, "log      " + log);
  }

  /**
   * For a run that starts no agents: what to type for one.
   *
   * @param master HOST:PORT
   * @param pass the flag by which one gets in
   * @param slots that one agent needs to run all workers
   */
  public static List<String> joining(String master, String pass, int slots) {
    return List.of(
        "agents   start one "
            + (pass.startsWith("--token") ? "on any host" : "on this machine")
            + " with",
        "         %s %s --slots %d --node n0"
            .formatted(ShellLine.muster("agent", "--join", master), pass, slots),
        "         give each further agent its own --node; together they need %d slots"
            .formatted(slots));
  }

  /**
   * For a run over several hosts: what others on the network could read, and where it saves.
   *
   * @param checkpoints as the job names it; empty: in the run folder, or it saves none
   */
  public static List<String> network(String checkpoints) {
    var encrypted =
        "network  control messages, collectives and snapshots are encrypted between"
            + " hosts;"
            + " PyTorch's gloo, NCCL and store traffic is not";
    return checkpoints.isEmpty()
        ? List.of(
            encrypted,
            "storage  set --checkpoints to storage that all hosts share; without it each"
                + " host"
                + " saves to its own run folder")
        : List.of(encrypted);
  }

  /** As a shell reads it. */
  public static String quoted(String text) {
    return ShellLine.quoted(text);
  }
}
