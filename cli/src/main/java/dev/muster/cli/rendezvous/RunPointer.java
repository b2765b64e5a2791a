package dev.muster.cli.rendezvous;

import dev.muster.protocol.NodeId;
import dev.muster.protocol.run.GitIgnore;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunJson;
import dev.muster.state.storage.SmallFiles;
import dev.muster.state.storage.Storages;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import java.util.Optional;

/**
 * The file {@code runs/NAME/named.json}, which leads from a run's name to its rendezvous. The run
 * folders of the nodes that share this working folder are below it.
 *
 * @param place the checkpoint folder, absolute, or its URI
 */
public record RunPointer(String name, String place) {
  /** Follows the run's name in the name of a node's run folder that was set aside. */
  public static final String FORMER = ".former-";

  private static final String FILE = "named.json";
  private static final String NODES = "nodes";

  /** Reads the pointer in {@code runs/NAME}; there is none in the folder of an unnamed run. */
  public static Optional<RunPointer> read(Path folder) throws IOException {
    return RunFiles.read(folder.resolve(FILE), RunPointer.class).map(found -> found.in(folder));
  }

  /** A folder that was copied or moved with its checkpoints must not lead to the former place. */
  private RunPointer in(Path folder) {
    var localCheckpoints = new RunFolder(folder).checkpoints();
    boolean hasMoved =
        !Storages.remote(place)
            && Path.of(place).endsWith(Path.of(name, "" + localCheckpoints.getFileName()))
            && Files.isDirectory(localCheckpoints.resolve(SmallFiles.FOLDER))
            && !isSameFolder(localCheckpoints, Path.of(place));
    return hasMoved ? new RunPointer(name, Storages.absolute(localCheckpoints.toString())) : this;
  }

  private static boolean isSameFolder(Path one, Path other) {
    try {
      return Files.isSameFile(one, other);
    } catch (IOException absent) {
      return false;
    }
  }

  /** Returns the pointer's file in {@code runs/NAME}, which need not exist. */
  public static Path file(Path folder) {
    return folder.resolve(FILE);
  }

  /** Returns {@code runs/NAME} for the run folder of one of its nodes, and any other path as is. */
  public static Path wholeRun(Path folder) {
    var above = folder.toAbsolutePath().resolve("../../..").normalize();
    boolean ofNode = folder.startsWith(above.resolve(NODES)) && Files.exists(file(above));
    return ofNode ? above : folder;
  }

  /** Writes the pointer. Several nodes may do so at once. */
  public void write(Path folder) throws IOException {
    var temporary = Files.createTempFile(Files.createDirectories(folder), ".named", ".tmp");
    GitIgnore.all(folder);
    Files.write(temporary, RunJson.bytes(this));
    Files.move(temporary, folder.resolve(FILE), StandardCopyOption.ATOMIC_MOVE);
  }

  /** Opens the run's rendezvous. */
  public RendezvousStore open() throws IOException {
    return RendezvousStore.at(place);
  }

  /** Returns a node's run folder. Its last element is the run's name, as in every run folder. */
  public RunFolder nodeFolder(Path folder, NodeId node) {
    return new RunFolder(folder.resolve(NODES).resolve(node.name()).resolve(name));
  }

  /** Returns the run folders of all nodes that have used this working folder, sorted by name. */
  public List<RunFolder> nodeFolders(Path folder) throws IOException {
    if (!Files.isDirectory(folder.resolve(NODES))) {
      return List.of();
    }
    try (var nodes = Files.list(folder.resolve(NODES))) {
      return nodes
          .sorted()
          .map(node -> node.resolve(name))
          .filter(Files::isDirectory)
          .map(RunFolder::new)
          .toList();
    }
  }

  /** Returns the nodes' run folders that were set aside, as after a rewind. */
  public List<RunFolder> formerNodeFolders(Path folder) throws IOException {
    var nodes = folder.resolve(NODES);
    if (!Files.isDirectory(nodes)) {
      return List.of();
    }
    try (var paths = Files.walk(nodes, 2)) {
      return paths
          .filter(path -> path.getFileName().toString().startsWith(name + FORMER))
          .sorted()
          .map(RunFolder::new)
          .toList();
    }
  }
}
