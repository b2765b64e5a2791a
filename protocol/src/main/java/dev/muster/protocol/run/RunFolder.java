package dev.muster.protocol.run;

import dev.muster.protocol.NodeId;
import dev.muster.protocol.RunId;
import dev.muster.protocol.WorkerId;
import java.io.IOException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileAttribute;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Names of the files of one run; the layout is docs/reference/run-folder.md.
 *
 * @param root absolute; its last element is the run id
 */
public record RunFolder(Path root) {
  private static final FileAttribute<Set<PosixFilePermission>> OWNER_ONLY =
      PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------"));

  /** Of the names of {@link #flights}. */
  public static final String FLIGHTS_SUFFIX = ".flights.log";

  /** Of the names of {@link #notes}. */
  public static final String NOTES_SUFFIX = ".notes.log";

  /** Of the names of {@link #parent}. */
  public static final String PARENT_SUFFIX = ".parent";

  private static final String HOST_MARK = "@";

  public RunFolder {
    root = root.toAbsolutePath().normalize();
  }

  /**
   * Makes the folder with mode 0700 and its sub-folders.
   *
   * @throws FileAlreadyExistsException a run of this name exists; nothing was changed
   */
  public static RunFolder create(Path root) throws IOException {
    var folder = new RunFolder(root);
    Files.createDirectories(folder.root.getParent());
    Files.createDirectory(folder.root, OWNER_ONLY);
    return complete(root);
  }

  /** Makes those sub-folders that are missing. */
  public static RunFolder complete(Path root) throws IOException {
    var folder = new RunFolder(root);
    for (var child :
        new Path[] {folder.agents(), folder.logs(), folder.samples(), folder.journal()}) {
      Files.createDirectories(child, OWNER_ONLY);
    }
    GitIgnore.all(folder.root);
    return folder;
  }

  /** Whether this host only takes part in the run so far. */
  public boolean isOfAgent() {
    return Files.exists(secret()) && !Files.exists(job());
  }

  public RunId run() {
    return new RunId(root.getFileName().toString());
  }

  /**
   * Whether checkpoints go where they do without {@code --checkpoints}. A node of a named run has
   * its folder below {@code runs/NAME/nodes}, and the default is {@code runs/NAME/checkpoints}.
   *
   * @param named the job's checkpoint folder or URI
   */
  public boolean isDefaultForCheckpoints(String named) {
    if (named.isEmpty() || named.equals(checkpoints().toString())) {
      return true;
    }
    return Stream.iterate(root, folder -> folder.getParent() != null, Path::getParent)
        .filter(folder -> folder.endsWith("nodes"))
        .anyMatch(nodes -> named.equals(new RunFolder(nodes.getParent()).checkpoints().toString()));
  }

  public Path secret() {
    return root.resolve("secret");
  }

  /** What makes the certificates of a run whose master listens to other hosts; else not there. */
  public Path authority() {
    return root.resolve("authority");
  }

  /** Exists once the run signs its checkpoints, after which unsigned ones are refused. */
  public Path signed() {
    return root.resolve("signed");
  }

  /** With which other hosts may join. */
  public Path tokens() {
    return root.resolve("tokens.json");
  }

  /** What an agent and its workers show of themselves to other hosts. */
  public Path identity(NodeId node) {
    return agents().resolve(node + ".identity");
  }

  /** Of a named run: what tells it from an earlier run of the same name. */
  public Path runId() {
    return root.resolve("run-id");
  }

  public Path job() {
    return root.resolve("job.conf");
  }

  public Path master() {
    return root.resolve("master.json");
  }

  /** Returns the file that says where the run's nodes meet, if it was started on several. */
  public Path endpoint() {
    return root.resolve("endpoint.json");
  }

  public Path masterLog() {
    return root.resolve("master.log");
  }

  public Path agents() {
    return root.resolve("agents");
  }

  public Path agent(NodeId node) {
    return agents().resolve(node + ".json");
  }

  /** Returns the file of the node's {@link NodeOutcome}. */
  public Path outcome(NodeId node) {
    return agents().resolve(node + ".outcome");
  }

  public Path agentLog(NodeId node) {
    return agents().resolve(node + ".log");
  }

  /** What the flight recorders of its groups said when these ended, the newest last. */
  public Path flights(NodeId node) {
    return agents().resolve(node + FLIGHTS_SUFFIX);
  }

  /** Gets a line "WORKER RANK LOCAL_RANK" whenever one of the node's workers is given a rank. */
  public Path ranks(NodeId node) {
    return agents().resolve(node + ".ranks");
  }

  /** What the agent has to say to whoever looks at the run, a line each. */
  public Path notes(NodeId node) {
    return agents().resolve(node + NOTES_SUFFIX);
  }

  /** With which processes of the agent's host that are no workers may take ranges of data. */
  public Path consumerPass(NodeId node) {
    return agents().resolve(node + ".pass");
  }

  public Path logs() {
    return root.resolve("logs");
  }

  /** Folder of one worker's {@code stdout.log} and {@code stderr.log}. */
  public Path logs(WorkerId worker) {
    return logs().resolve(fileName(worker));
  }

  /** What a later {@code --resume} has changed of the job, over {@link #job}; often not there. */
  public Path resized() {
    return root.resolve("resized.conf");
  }

  /** The configuration in force, weakest first. */
  public List<Path> settings() {
    return Files.exists(resized()) ? List.of(job(), resized()) : List.of(job());
  }

  public Path samples() {
    return root.resolve("samples");
  }

  public Path samples(WorkerId worker) {
    return samples().resolve(fileName(worker) + ".log");
  }

  /** Exists if sample logs were deleted during the run, so that they cannot be audited. */
  public Path samplesIncomplete() {
    return samples().resolve("incomplete");
  }

  public Path journal() {
    return root.resolve("journal");
  }

  /** Of a run with several masters: where they are, HOST:PORT, with commas. */
  public Path masters() {
    return root.resolve("masters");
  }

  /** Of a run with several masters: what this one has of the log that they keep together. */
  public Path journalOfMasters() {
    return journal().resolve("masters.mv");
  }

  /** What this master has of the log of a round; a master that is alone has only round 0. */
  public Path journalOfRound(long round) {
    return journal().resolve("epoch-" + round + ".mv");
  }

  /** Of a named run: its {@link MasterAddresses}. */
  public Path masterAddresses() {
    return root.resolve("master-addresses.json");
  }

  /** Of a named run, on a node with a master: its {@link SeatStatus}. */
  public Path seatStatus() {
    return root.resolve("seat.json");
  }

  /** Storage of checkpoints, unless the job names another. */
  public Path checkpoints() {
    return root.resolve("checkpoints");
  }

  public Path events() {
    return root.resolve("events.jsonl");
  }

  /** How it stood from time to time. */
  public Path history() {
    return root.resolve("history.jsonl");
  }

  /** Where the living run shows itself. */
  public Path console() {
    return root.resolve("console.json");
  }

  /** Holds the IP:PORT at which commands on other hosts reach the console, with mutual TLS. */
  public Path remoteConsole() {
    return root.resolve("remote-console");
  }

  /** How JMX reaches the master from other machines. */
  public Path jmx() {
    return root.resolve("jmx.json");
  }

  /** The key of the JMX server's certificates; it never leaves this folder. */
  public Path jmxKey() {
    return root.resolve("jmx.key");
  }

  /** Whom these are to trust, a store of the JDK. */
  public Path jmxTrust() {
    return root.resolve("jmx.p12");
  }

  /** What a drill of the same failures said, of a run that played one. */
  public Path predicted() {
    return root.resolve("predicted.json");
  }

  /** The page of the run, written when it ends. */
  public Path report() {
    return root.resolve("report.html");
  }

  public Path progress() {
    return root.resolve("progress.json");
  }

  public Path result() {
    return root.resolve("result.json");
  }

  /**
   * Where the result of a run that goes on is kept.
   *
   * @param incarnation of the master that wrote it
   */
  public Path formerResult(long incarnation) {
    return root.resolve("result-" + incarnation + ".json");
  }

  /**
   * Sockets and shared segments of the run, outside its folder: a Unix socket's path holds at most
   * 107 bytes. Its name is unique on the host also when two runs have the same name.
   */
  public Path shared() {
    return Path.of(
        "/dev/shm",
        "muster-"
            + root.getFileName()
            + "-"
            + HexFormat.of().toHexDigits(realPath(root).toString().hashCode()));
  }

  /**
   * The same of an agent that stands for a host of its own.
   *
   * @param host empty: of all agents that name none
   */
  public Path shared(String host) {
    return host.isEmpty() ? shared() : Path.of(shared() + HOST_MARK + host);
  }

  /** Of all hosts that agents on this machine stand for. */
  public List<Path> sharedOfAllHosts() throws IOException {
    var all = new ArrayList<>(List.of(shared()));
    if (Files.isDirectory(shared().getParent())) {
      try (var marked =
          Files.newDirectoryStream(
              shared().getParent(), shared().getFileName() + HOST_MARK + "*")) {
        marked.forEach(all::add);
      }
    }
    return all;
  }

  /** Also resolves the links above a deleted folder, whose shared memory keeps its name. */
  private static Path realPath(Path path) {
    try {
      return path.toRealPath();
    } catch (IOException notThere) {
      return path.getParent() == null
          ? path
          : realPath(path.getParent()).resolve(path.getFileName());
    }
  }

  private static String fileName(WorkerId worker) {
    return worker.node() + "-" + worker.number();
  }
}
