package dev.muster.cli;

import dev.muster.cli.process.FolderRewind;
import dev.muster.cli.process.LeftoverSnapshots;
import dev.muster.cli.process.Programs;
import dev.muster.cli.rendezvous.NamedRewind;
import dev.muster.cli.rendezvous.NodeAddress;
import dev.muster.cli.rendezvous.RunPointer;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.job.ShellLine;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.tls.Token;
import dev.muster.state.storage.Storages;
import dev.muster.worker.host.DeletedRun;
import dev.muster.worker.link.OwnAddress;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.stream.Gatherers;
import java.util.stream.Stream;

/**
 * Removes Muster's files of a run, apart from the checkpoints. A script may write into the run's
 * folders too, so only files with Muster's names are deleted there.
 *
 * @param run empty if this host knows no run of these checkpoints
 */
record RunRemoval(CheckpointFolder checkpoints, Optional<StoppedRun> run) {
  private static final String FILES_OF_ANY_RUN =
      "\\.muster(-loggers)?|result\\.json|events\\.jsonl|report\\.html|signed";
  private static final String FILES_OF_NAMED_RUN = FILES_OF_ANY_RUN + "|named\\.json";
  private static final String FILES_OF_UNNAMED_RUN =
      FILES_OF_ANY_RUN
          + "|agents|journal|logs|restart|samples|snapshots|"
          + FolderRewind.FORMER
          + "[0-9]+"
          + "|\\.compiler-directives|history\\.jsonl|master\\.log.*"
          + "|authority|secret|masters|run-id|remote-console|(job|resized)\\.conf"
          + "|jmx\\.(json|key|p12)|(console|endpoint|master|master-addresses|predicted"
          + "|progress|seat|tokens|result-[0-9]+)\\.json";

  /** The folder of a run folder that has the script's files of earlier attempts. */
  private static final String KEPT = "kept";

  private static final int HOSTS_AT_ONCE = 32;

  /** Returns the deletions in an order in which an interrupted removal can be repeated. */
  List<Deletion> deletions() throws IOException {
    var all = new ArrayList<Deletion>();
    switch (run.orElse(null)) {
      case StoppedRun.Named(var place, var home) -> {
        if (home != null) {
          all.addAll(ofNodes(home));
        }
        all.add(new Deletion("the run's record and history in " + place, _ -> clearLocation()));
        if (home != null) {
          all.add(new Deletion("Muster's files in " + home, say -> clearHome(home, say)));
        }
      }
      case StoppedRun.Unnamed(var _, var folder) -> {
        all.add(memoryOf(List.of(folder)));
        all.add(
            new Deletion(
                "Muster's files in " + folder.root(),
                say -> {
                  clearLocation();
                  clear(folder.root(), FILES_OF_UNNAMED_RUN, say);
                }));
      }
      case null -> {}
    }
    return all;
  }

  private List<Deletion> ofNodes(Path home) throws IOException {
    var pointer = RunPointer.read(home).orElseThrow();
    var here = memoryOf(pointer.nodeFolders(home));
    var store = pointer.open();
    var token = store.isEmpty() ? Optional.<Token>empty() : RunToken.known(store, home);
    var nodes =
        token.isEmpty()
            ? List.<NodeAddress>of()
            : store.signed(token.get().founds().orElseThrow(), pointer.name()).everyNode();
    var others = nodes.stream().filter(node -> !OwnAddress.isOwn(node.host())).toList();
    var names = others.stream().map(NodeAddress::name).toList();
    return others.isEmpty()
        ? List.of(here)
        : List.of(
            here,
            new Deletion(
                "over ssh, the snapshots and run folders on the nodes " + names,
                say -> clearOthers(others, pointer, home, say)));
  }

  private static Deletion memoryOf(List<RunFolder> folders) {
    return new Deletion(
        "the run's snapshots in this host's memory",
        _ -> {
          for (var folder : folders) {
            DeletedRun.removeSharedMemory(folder);
          }
        });
  }

  /** The nodes are taken to have had this working folder, as with every front end. */
  private static void clearOthers(
      List<NodeAddress> nodes, RunPointer run, Path home, Consumer<String> say) {
    nodes.stream()
        .gather(
            Gatherers.mapConcurrent(
                HOSTS_AT_ONCE,
                node -> clearOther(node, run.nodeFolder(home, new NodeId(node.name())))))
        .flatMap(Optional::stream)
        .forEach(say);
  }

  /** Returns a line for the user if the node cannot be reached. */
  private static Optional<String> clearOther(NodeAddress node, RunFolder folder) {
    var ofNode = folder.root().getParent(); // also has the node's former run folders
    var command =
        ("rm -rf -- %s; [ ! -d %s ] ||"
                + " find %2$s -mindepth 2 -maxdepth 2 ! -name %s -exec rm -rf {} +")
            .formatted(ShellLine.quoted("" + folder.shared()), ShellLine.quoted("" + ofNode), KEPT);
    var ssh =
        List.of(
            "ssh",
            "-n",
            "-o",
            "BatchMode=yes",
            "-o",
            "ConnectTimeout=10",
            "--",
            node.host(),
            command);
    return Programs.output(ssh).isPresent()
        ? Optional.empty()
        : Optional.of(
            "ssh has failed, so run this on %s (%s): %s"
                .formatted(node.name(), node.host(), command));
  }

  private static void clearHome(Path home, Consumer<String> say) throws IOException {
    var pointer = RunPointer.read(home).orElseThrow();
    var kept =
        Stream.concat(pointer.nodeFolders(home).stream(), pointer.formerNodeFolders(home).stream())
            .map(node -> node.root().resolve(KEPT))
            .filter(Files::exists)
            .toList();
    var nodes = home.toAbsolutePath().normalize().resolve("nodes");
    LeftoverSnapshots.delete(nodes, path -> kept.stream().noneMatch(path::startsWith));
    kept.forEach(folder -> say.accept(folder + " stays, because it has the script's files"));
    clear(home, FILES_OF_NAMED_RUN, kept.isEmpty() ? say : _ -> {});
  }

  private void clearLocation() throws IOException {
    var place = checkpoints.place();
    NamedRewind.erase(place);
    if (!Storages.remote(place)) {
      clear(Path.of(place), "\\.muster(-loggers)?", _ -> {});
    }
  }

  /** Deletes the entries with these names, and the folder unless other entries remain. */
  private static void clear(Path folder, String names, Consumer<String> say) throws IOException {
    var left = new TreeSet<String>();
    for (var name : Objects.requireNonNullElse(folder.toFile().list(), new String[0])) {
      if (name.matches(names)) {
        LeftoverSnapshots.delete(folder.resolve(name), _ -> true);
        Files.deleteIfExists(folder.resolve(name));
      } else if (!name.equals(".gitignore")) {
        left.add(name);
      }
    }
    if (!left.isEmpty()) {
      say.accept("%s stays, because these are not Muster's: %s".formatted(folder, left));
    } else {
      Files.deleteIfExists(folder.resolve(".gitignore"));
      var _ = folder.toFile().delete(); // a mount point stays
    }
  }
}
