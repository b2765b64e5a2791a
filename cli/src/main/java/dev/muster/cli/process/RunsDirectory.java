package dev.muster.cli.process;

import dev.muster.cli.UserError;
import dev.muster.cli.rendezvous.RunPointer;
import dev.muster.protocol.job.UserPath;
import dev.muster.protocol.run.GitIgnore;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.security.SecureRandom;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.Comparator;
import java.util.HexFormat;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.stream.Stream;

/**
 * The folder that holds the run folders, and the link {@code latest} to the newest.
 *
 * @param path need not exist
 * @param elsewhere runs that a user gave another folder
 */
public record RunsDirectory(Path path, KnownRuns elsewhere) {
  private static final DateTimeFormatter NAME =
      DateTimeFormatter.ofPattern("yyyyMMdd-HHmmss").withZone(ZoneOffset.UTC);
  private static final String LATEST = "latest";

  /**
   * {@code runs/} below the working directory. Where that cannot be created, as in many containers,
   * it is in the user's state folder.
   */
  public static RunsDirectory standard() {
    var runs = Path.of("runs");
    var known = KnownRuns.here();
    boolean usable = Files.exists(runs) || Files.isWritable(Path.of("").toAbsolutePath());
    var kept = known.links().resolveSibling(known.links().getFileName() + "-folders");
    return new RunsDirectory(usable ? runs : kept, known);
  }

  /** A folder name no other run has: UTC time and four random hex digits. */
  public Path fresh(Instant now) {
    var random = new byte[2];
    new SecureRandom().nextBytes(random);
    return path.resolve(NAME.format(now) + "-" + HexFormat.of().formatHex(random));
  }

  /**
   * The run a user names: by id, by path, or the newest when {@code name} is null.
   *
   * @throws UserError there is none
   */
  public RunFolder find(String name) {
    var folder = name == null ? newest() : pathOf(name);
    try {
      if (Files.isDirectory(folder)) {
        return new RunFolder(folder.toRealPath());
      }
    } catch (IOException unreadable) {
      // said below
    }
    throw UserError.failed(
        name == null
            ? "no run yet: looked for " + folder.toAbsolutePath() + "; start one with muster run"
            : "no such run: run="
                + name
                + "; looked in "
                + path.toAbsolutePath()
                + " and for a folder of that name");
  }

  /**
   * The same, of a run whose master is or was on this host.
   *
   * @throws UserError there is none, or this host only takes part in it
   */
  public RunFolder findWithMaster(String name) {
    var folder = find(name);
    if (Files.exists(RunPointer.file(folder.root()))) {
      throw UserError.usage(
          "%s is a named run, which has a folder for each node; name one of %s"
              .formatted(nameOf(folder), folder.root().resolve("nodes/*/" + folder.run())));
    }
    if (!Files.exists(folder.job())) {
      throw UserError.failed(
          "this host runs only an agent: run="
              + nameOf(folder)
              + "; use this command on the master's host");
    }
    return folder;
  }

  /**
   * As {@link #findWithMaster}; for a named run, the folder of the node whose master has recorded
   * steps last.
   */
  public RunFolder findWithHistory(String name) throws IOException {
    var root = find(name).root();
    var pointer = RunPointer.read(root);
    if (pointer.isEmpty()) {
      return findWithMaster(name);
    }
    return pointer.get().nodeFolders(root).stream()
        .filter(node -> Files.exists(node.history()))
        .max(Comparator.comparingLong(node -> node.history().toFile().lastModified()))
        .orElseThrow(() ->
            UserError.failed(
                "no master has recorded steps in this working directory: run="
                    + pointer.get().name()
                    + "; use this command on the master's host"));
  }

  /** What a user calls a run in this working directory so that {@link #find} finds it. */
  public static String nameOf(RunFolder folder) {
    boolean standard =
        folder.root().getParent().equals(standard().path.toAbsolutePath().normalize());
    return standard ? folder.root().getFileName().toString() : folder.root().toString();
  }

  /** All runs that are known here, the newest first. */
  public List<RunFolder> all() {
    var folders = new LinkedHashSet<Path>(elsewhere.folders());
    if (Files.isDirectory(path)) {
      try (var below = Files.list(path)) {
        below
            .filter(Files::isDirectory)
            .filter(f -> !Files.isSymbolicLink(f))
            .forEach(folders::add);
      } catch (IOException unreadable) {
        // the others are shown
      }
    }
    return folders.stream()
        .map(Path::toAbsolutePath)
        .map(RunPointer::wholeRun)
        .map(RunFolder::new)
        .distinct()
        .filter(run -> startedMillis(run) > 0)
        .sorted(Comparator.comparingLong(RunsDirectory::startedMillis).reversed())
        .toList();
  }

  /** When its folder was made. */
  public static long startedMillis(RunFolder run) {
    return Math.max(
        run.job().toFile().lastModified(), RunPointer.file(run.root()).toFile().lastModified());
  }

  private Path newest() {
    boolean linked = Files.exists(path.resolve(LATEST), LinkOption.NOFOLLOW_LINKS);
    var dated =
        all().stream()
            .map(RunFolder::root)
            .filter(root -> !linked || Files.exists(RunPointer.file(root)));
    var others = elsewhere.folders().stream().map(RunPointer::wholeRun);
    return Stream.concat(Stream.of(path.resolve(LATEST)), Stream.concat(others, dated))
        .filter(Files::isDirectory)
        .max(Comparator.comparingLong(folder -> startedMillis(new RunFolder(folder))))
        .orElse(path.resolve(LATEST));
  }

  /** Returns the folder that a run's id or path stands for, which need not exist. */
  public Path pathOf(String name) {
    var below = path.resolve(name);
    if (Files.isDirectory(below)) {
      return below;
    }
    var given = Path.of(UserPath.expand(name));
    return Files.isDirectory(given)
        ? given
        : elsewhere.folders().stream()
            .filter(folder -> folder.getFileName().toString().equals(name))
            .findFirst()
            .orElse(given);
  }

  /**
   * Lets {@code latest} name this run, replacing the link atomically; leaves alone what is not a
   * link. A run in another folder is noted without a trace there.
   */
  public void latest(RunFolder folder) throws IOException {
    if (!folder.root().getParent().equals(path.toAbsolutePath().normalize())) {
      elsewhere.add(folder);
      return;
    }
    var link = path.resolve(LATEST);
    if (Files.exists(link) && !Files.isSymbolicLink(link)) {
      return;
    }
    GitIgnore.only(link);
    var beside = path.resolve(".latest." + folder.run());
    try {
      Files.createSymbolicLink(beside, folder.root().getFileName());
    } catch (FileSystemException noLinks) {
      return; // as on SMB; newest() then goes by the dates
    }
    Files.move(beside, link, StandardCopyOption.ATOMIC_MOVE, StandardCopyOption.REPLACE_EXISTING);
  }
}
