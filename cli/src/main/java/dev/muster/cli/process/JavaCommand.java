package dev.muster.cli.process;

import dev.muster.protocol.job.JobSpecException;
import dev.muster.protocol.job.UserFolders;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.StoredJob;
import dev.muster.state.storage.Storages;
import dev.muster.worker.link.LinkLimits;
import dev.muster.worker.link.OwnAddress;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * Command lines that start this same program again: its own JDK, its own class path (or that of the
 * property {@code muster.class.path}), and the class archive of {@code scripts/archive.sh}, if
 * there is one beside the jar or where the property {@code muster.archive} says.
 */
public final class JavaCommand {
  /** What Agrona, Pekko and native access need on JDK 25. */
  private static final List<String> FLAGS =
      List.of(
          "--add-exports=java.base/jdk.internal.misc=ALL-UNNAMED",
          "--sun-misc-unsafe-memory-access=allow",
          "--enable-native-access=ALL-UNNAMED",
          "-XX:+UseSerialGC");

  /** What it does goes to its log. */
  public static final String SPEAKS = "-Dmuster.log.level=INFO";

  /** Only what is wrong does. */
  private static final String WARNS = "-Dmuster.log.level=WARN";

  /**
   * A JVM fills its young generation before it collects, so that size is what it takes of the
   * memory; it grows when needed. The heap has only the JVM's own limit, since the manifest of a
   * large job's checkpoint takes gigabytes. An archive that is mapped at its own address need not
   * be rewritten, and all processes share its pages. Verifying the classes of our own jars, and
   * generating one for each kind of reflective call, would only slow the start.
   */
  private static final List<String> SMALL =
      List.of(
          "-Xms64m",
          "-XX:NewSize=8m",
          "-XX:+UnlockDiagnosticVMOptions",
          "-XX:ArchiveRelocationMode=0",
          "-XX:-BytecodeVerificationRemote",
          "-Djdk.reflect.useNativeAccessorOnly=true");

  /**
   * By default a method is compiled after 256 calls, which takes heartbeats minutes. Until then
   * they cost the ranks over twice as much.
   */
  private static final List<String> EARLY_JIT =
      List.of("-XX:Tier3InvocationThreshold=32", "-XX:Tier0InvokeNotifyFreqLog=5");

  /**
   * Two threads of the JVM would wake five times a second. Once compiled code fills 15 % of its
   * cache, a full collection would look for unused code, and enlarge the heap.
   */
  private static final List<String> QUIET =
      List.of(
          "-XX:+IgnoreUnrecognizedVMOptions", // a later JDK may drop a diagnostic flag
          "-XX:AsyncDeflationInterval=60000",
          "-XX:ServiceThreadCleanupInterval=60000",
          "-XX:SweeperThreshold=50");

  private static final int WORKERS_PER_MIB = 32;
  private static final int FEW_CORES = 4;

  private static final String ONLY_CIPHERS =
      """
      [{match: "com/sun/crypto/provider/*.*", c2: {Exclude: false}},
       {match: "*.*", c2: {Exclude: true}}]
      """;

  private static final String ARCHIVE = "muster.archive";

  /** Where JavaCPP unpacks native libraries, if nobody says otherwise. */
  private static final String LIBRARIES = "org.bytedeco.javacpp.cachedir";

  private JavaCommand() {}

  /** To be called before the first use of JavaCPP. */
  public static void unpackBelowCache() {
    System.getProperties().putIfAbsent(LIBRARIES, libraries());
  }

  private static String libraries() {
    return System.getProperty(LIBRARIES, UserFolders.own().cache().resolve("javacpp").toString());
  }

  /** A master or an agent: lives long, is small, starts fast. */
  public static List<String> service(String... arguments) {
    return service(java("-XX:TieredStopAtLevel=1", SPEAKS), arguments);
  }

  /**
   * The same that encrypts much: only the full compiler uses the processor's instructions for it.
   */
  public static List<String> encryptingService(String... arguments) {
    return service(java(SPEAKS), arguments);
  }

  /** Returns the command of an agent whose console is the user's, and gets only its warnings. */
  public static List<String> joiningAgent(String master, int slots) {
    return service(java(WARNS), "agent", "--join", master, "--slots", "" + slots);
  }

  /**
   * Returns the command of a named run's agent. One that sends no state to another host or to an
   * object store encrypts little, and the full compiler would only take time from its ranks. Any
   * other gets it only for the code that moves a state.
   */
  static List<String> agent(String host, String checkpoints, String... arguments) {
    boolean local = OwnAddress.isLoopback(host) && !Storages.remote(checkpoints);
    if (local) {
      return service(arguments);
    }
    var command = java(SPEAKS);
    Optional.ofNullable(System.getProperty("muster.home"))
        .map(home -> Path.of(home, "scripts", "agent.directives").toAbsolutePath())
        .filter(Files::isReadable)
        .ifPresent(file -> command.addAll(directives(file)));
    return service(command, arguments);
  }

  /** Returns the command of an agent whose run has one host, but may save to an object store. */
  static List<String> localAgent(RunFolder folder, String... arguments) {
    try {
      var checkpoints = StoredJob.inForce(folder, Map.of()).job().checkpoint().folder();
      return agent("127.0.0.1", checkpoints, arguments);
    } catch (JobSpecException unreadable) {
      return service(arguments); // The master reports what is wrong.
    }
  }

  private static List<String> service(List<String> command, String... arguments) {
    command.addAll(EARLY_JIT);
    command.addAll(SMALL);
    command.addAll(QUIET);
    return start(command, arguments);
  }

  /**
   * Returns the command of the master of the run in this folder. That of a large job gets the full
   * compiler, without which TLS is several times slower, and a heap that grows with the job.
   */
  public static List<String> master(RunFolder folder, String... arguments) {
    int workers = workers(folder);
    if (workers <= LinkLimits.FEW_WORKERS) {
      return service(arguments);
    }
    var heap = "-Xmx" + (512 + workers / WORKERS_PER_MIB) + "m";
    // A pause of a second costs a leader its term: no full collection while classes load or the
    // heap grows, and no copying of the fleet's state at each young one.
    var command =
        java(
            SPEAKS,
            "-Xms512m",
            "-Xmn96m",
            heap,
            "-XX:MetaspaceSize=256m",
            "-XX:MaxTenuringThreshold=1");
    if (Runtime.getRuntime().availableProcessors() <= FEW_CORES) {
      command.addAll(optimizingOnlyCiphers(folder));
    }
    return start(command, arguments);
  }

  /**
   * Returns flags that keep the full compiler to the ciphers, and writes the file that they name.
   * For all code it would take a core for minutes, just while a fleet connects.
   */
  public static List<String> optimizingOnlyCiphers(RunFolder folder) {
    var file = folder.root().resolve(".compiler-directives").toAbsolutePath();
    try {
      if (Files.notExists(file) || !Files.readString(file).equals(ONLY_CIPHERS)) {
        Files.writeString(file, ONLY_CIPHERS);
      }
    } catch (IOException unwritable) {
      return List.of(); // The master reports what is wrong with its folder.
    }
    return directives(file);
  }

  /** The JVM confirms the file with a line on its standard output. */
  private static List<String> directives(Path file) {
    return List.of(
        "-XX:+UnlockDiagnosticVMOptions",
        "-XX:CompilerDirectivesFile=" + file,
        "-XX:Tier4InvocationThreshold=2000"); // Until then, code is slowed by profiling.
  }

  private static int workers(RunFolder folder) {
    try {
      return StoredJob.inForce(folder, Map.of()).job().workers();
    } catch (JobSpecException unreadable) {
      return 0; // The master reports what is wrong.
    }
  }

  private static List<String> start(List<String> command, String... arguments) {
    for (var place : List.of("muster.home", ARCHIVE)) {
      Optional.ofNullable(System.getProperty(place))
          .ifPresent(folder -> command.add("-D" + place + "=" + folder));
    }
    command.add("-Dvisualvm.display.name=muster " + arguments[0]); // else all are called the same
    command.add("dev.muster.cli.MusterCommand");
    command.addAll(List.of(arguments));
    return command;
  }

  /**
   * A worker that trains: full compiler, and the Vector API without its warning on every console.
   */
  public static List<String> trainer(String mainClass) {
    var command = java("--add-modules=jdk.incubator.vector", "-Xmx512m");
    command.add(mainClass);
    return command;
  }

  /** The other process of a measurement. */
  public static List<String> bench(String mainClass, String... arguments) {
    var command = java("-Xmx512m");
    command.add(mainClass);
    command.addAll(List.of(arguments));
    return command;
  }

  /** Starts, shows its version and ends: whether this JVM takes the flags. */
  public static List<String> probe() {
    var command = java("--add-modules=jdk.incubator.vector", "-Xmx32m");
    command.add("-version");
    return command;
  }

  private static List<String> java(String... flags) {
    var classPath = System.getProperty("muster.class.path", System.getProperty("java.class.path"));
    var command = new ArrayList<String>();
    command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
    command.addAll(FLAGS);
    command.addAll(List.of(flags));
    command.add("-D" + LIBRARIES + "=" + libraries());
    command.addAll(archive(classPath, System.getProperty(ARCHIVE)));
    command.add("-cp");
    command.add(classPath);
    return command;
  }

  /** A JVM that cannot use the archive (another JDK, another host) starts slower, in silence. */
  static List<String> archive(String classPath, String named) {
    var jar = Path.of(classPath.split(File.pathSeparator)[0]);
    var archive = named == null ? jar.resolveSibling("muster.jsa") : Path.of(named);
    return Files.isRegularFile(archive)
        ? List.of("-XX:SharedArchiveFile=" + archive, "-Xlog:aot=off,cds=off")
        : List.of();
  }
}
