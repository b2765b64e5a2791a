package dev.muster.cli;

import dev.muster.cli.rendezvous.NodeNames;
import dev.muster.cli.rendezvous.RunPointer;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.worker.link.OwnAddress;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.Optional;

/**
 * The line with which a node last took part in a named run, which {@code --resume} repeats. It is
 * kept in the node's run folder, because the nodes' lines may differ.
 *
 * @param home {@code runs/NAME}
 * @param job the file with the job as that line described it
 */
record RecordedLine(RunPointer run, Path home, Path job, NodeFlags node) {
  private static final String JOB = "line.conf";
  private static final String NODE = "line.json";

  /**
   * The flags of a line that concern its node, and not the job.
   *
   * @param rank null if the line names none
   * @param listen null if the line names no address
   * @param alone see {@link NodeSetting#alone}
   */
  record NodeFlags(Integer rank, HostPort listen, boolean alone) {}

  static void write(RunFolder folder, JobFile job, NodeSetting setting) throws IOException {
    var rank = setting.torchrun().nodeRank().orElse(null);
    RunFiles.writeText(folder.root().resolve(JOB), job.text());
    RunFiles.write(
        folder.root().resolve(NODE), new NodeFlags(rank, setting.listen(), setting.alone()));
  }

  /**
   * Returns this node's line, or else the job of the newest other node; empty unless the path is
   * the folder of a named run or of one of its nodes.
   *
   * @param rank the {@code --node-rank} that the user has repeated
   * @throws UserError if no node has taken part from this folder
   */
  static Optional<RecordedLine> find(Path named, Optional<Integer> rank) throws IOException {
    var given = Files.isSymbolicLink(named) && Files.exists(named) ? named.toRealPath() : named;
    var home = RunPointer.wholeRun(given.toAbsolutePath().normalize());
    var run = Files.isDirectory(home) ? RunPointer.read(home).orElse(null) : null;
    if (run == null) {
      return Optional.empty();
    }
    var name = rank.map(number -> "n" + number).orElseGet(OwnAddress::name);
    var own =
        Files.isSameFile(given, home)
            ? run.nodeFolder(home, new NodeId(NodeNames.preferred(name)))
            : new RunFolder(given);
    var all = run.nodeFolders(home).stream().filter(each -> Files.exists(each.job())).toList();
    var folder =
        all.stream()
            .max(
                Comparator.<RunFolder, Boolean>comparing(own::equals)
                    .thenComparingLong(each -> each.job().toFile().lastModified()))
            .orElseThrow(() ->
                UserError.usage(
                    "nothing was started, because no node has left its line in %s; repeat the"
                            .formatted(home)
                        + " command with --name "
                        + run.name()));
    // The folder of an earlier release has no line, but the job that its master ran.
    var job = folder.root().resolve(JOB);
    var flags =
        RunFiles.read(folder.root().resolve(NODE), NodeFlags.class)
            .orElse(new NodeFlags(rankOf(folder), null, true));
    boolean isOwn = folder.equals(own) || all.size() == 1 && rank.isEmpty();
    return Optional.of(
        new RecordedLine(
            run,
            home,
            Files.exists(job) ? job : folder.job(),
            isOwn ? flags : new NodeFlags(null, null, flags.alone())));
  }

  /** A node finds its snapshots only under its former name, which {@code --node-rank} gave it. */
  private static Integer rankOf(RunFolder folder) {
    var node = folder.root().getParent().getFileName().toString();
    boolean isRanked = node.matches("n(0|[1-9]\\d{0,5})") && !node.equals(OwnAddress.name());
    return isRanked ? Integer.valueOf(node.substring(1)) : null;
  }
}
