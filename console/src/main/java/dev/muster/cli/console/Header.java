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

  /**
   * Of a run that starts no agents: what to type for one.
   *
   * @param master HOST:PORT
   * @param pass the flag by which one gets in
   * @param slots that one agent needs to run all workers
   */
  public static List<String> joining(String master, String pass, int slots) {
    return List.of(
        "agents   the run waits for them; "
            + (pass.startsWith("--token") ? "on any host" : "on this machine")
            + " one joins with",
        "         %s %s --slots %d --node n0"
            .formatted(ShellLine.muster("agent", "--join", master), pass, slots),
        "         and each further one with another --node; together they need %d slots"
            .formatted(slots));
  }

  /**
   * Of a run over several hosts: what others on the network could read, and where it saves.
   *
   * @param checkpoints as the job names it; empty: in the run folder, or it saves none
   */
  public static List<String> network(String checkpoints) {
    var encrypted =
        "network  encrypted between hosts: control, collectives, snapshots; not: gloo, NCCL and the"
            + " store of PyTorch scripts";
    return checkpoints.isEmpty()
        ? List.of(
            encrypted,
            "storage  checkpoints need a place that all hosts see: --checkpoints; without it they"
                + " go into the run folder of each")
        : List.of(encrypted);
  }

  /** As a shell reads it. */
  public static String quoted(String text) {
    return ShellLine.quoted(text);
  }
}
