package dev.muster.worker.host;

import dev.muster.os.ProcessStat;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.run.AgentFile;
import dev.muster.protocol.run.FileLocks;
import dev.muster.protocol.run.GitIgnore;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;

/**
 * The right to be the agent of one node of a run: a locked file beside {@code agents/<node>.json},
 * which the system unlocks when the process ends, however it ends. Sweeps what a former agent of
 * the name left behind.
 */
final class AgentClaim implements AutoCloseable {
  private final FileChannel channel;
  private final FileLock lock;
  private final Path file;

  private AgentClaim(FileChannel channel, FileLock lock, Path file) {
    this.channel = channel;
    this.lock = lock;
    this.file = file;
  }

  /**
   * @throws IOException another agent of this name is alive; the message names its pid
   */
  static AgentClaim take(RunFolder folder, NodeId node, Path shared) throws IOException {
    Files.createDirectories(folder.agents());
    GitIgnore.all(folder.root());
    var locked = folder.agents().resolve(node + ".lock");
    var channel = FileChannel.open(locked, StandardOpenOption.CREATE, StandardOpenOption.WRITE);
    var lock = FileLocks.tryLock(channel, locked, false);
    if (lock == null) {
      channel.close();
      String pid =
          RunFiles.read(folder.agent(node), AgentFile.class)
              .map(f -> Long.toString(f.pid()))
              .orElse("unknown");
      throw new IOException(
          "an agent of this name runs already: node="
              + node
              + " pid="
              + pid
              + " run="
              + folder.root()
              + "; choose another --node or stop it");
    }
    sweep(node.toString(), shared);
    Files.deleteIfExists(folder.outcome(node));
    long pid = ProcessHandle.current().pid();
    RunFiles.write(folder.agent(node), new AgentFile(pid, node.name(), System.currentTimeMillis()));
    return new AgentClaim(channel, lock, folder.agent(node));
  }

  /**
   * Kills the workers, should the former warden have died too, and deletes their pages.
   *
   * @param nodes a glob
   */
  static void sweep(String nodes, Path shared) throws IOException {
    try (var files = Files.newDirectoryStream(shared, nodes + "-*")) {
      for (Path file : files) {
        String name = file.getFileName().toString();
        if (name.endsWith(Pages.GROUP_SUFFIX)) {
          killGroup(file);
        }
        if (name.endsWith(Pages.GROUP_SUFFIX) || name.endsWith(Pages.PAGE_SUFFIX)) {
          Files.deleteIfExists(file);
        }
      }
    }
  }

  private static void killGroup(Path file) throws IOException {
    String[] words = Files.readString(file).trim().split(" ");
    if (words.length == 2) {
      ProcessStat.killGroupOf(Long.parseLong(words[0]), Long.parseLong(words[1]));
    }
  }

  @Override
  public void close() throws IOException {
    Files.deleteIfExists(file);
    if (lock.isValid()) {
      lock.release();
    }
    channel.close();
  }
}
