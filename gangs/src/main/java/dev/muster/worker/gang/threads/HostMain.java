package dev.muster.worker.gang.threads;

import dev.muster.collectives.shared.SharedMemoryGroups;
import dev.muster.protocol.wire.Secret;
import dev.muster.worker.gang.GangAction;
import dev.muster.worker.gang.GangHost;
import dev.muster.worker.gang.GangMessage;
import dev.muster.worker.gang.GangMessage.ToHost;
import dev.muster.worker.gang.line.HostConnection;
import dev.muster.worker.gang.line.HostConnectionMessage;
import dev.muster.worker.gang.line.SharedFolder;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** The process of one host: its core, its devices, and the line to its island. */
public final class HostMain {
  /** Options of a JVM that name a port or a file, which two cannot share. */
  private static final String NOT_SHARED =
      "-(agentlib|agentpath|javaagent|Xrunjdwp|Dcom\\.sun\\.management|Xloggc|Xlog:.*file=|"
          + "XX:(StartFlightRecording|FlightRecorder|HeapDumpPath|ErrorFile|ArchiveClassesAtExit|"
          + "AOTCache)).*";

  private final Path folder;
  private final HostConnection line;
  private final HostedPrograms programs;
  private final HostThreads threads;
  private final HostLoop loop;

  private HostMain(Path folder, HostConnection line, String island, int number, int devices) {
    this.folder = folder;
    this.line = line;
    this.programs = new HostedPrograms(line::send);
    this.threads =
        new HostThreads(island + "/" + number, devices, programs::computation, this::toCore);
    this.loop =
        new HostLoop(new GangHost(GangMessage.island(island), number, devices), this::perform);
  }

  /**
   * Starts such a process with this JVM's class path and options.
   *
   * @param number the host's index among all hosts that connect to this socket
   */
  static Process start(Path door, Secret secret, int number, HostPool.Place place)
      throws IOException {
    var command = new ArrayList<String>();
    command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
    command.addAll(options(ManagementFactory.getRuntimeMXBean().getInputArguments()));
    command.addAll(List.of("-cp", System.getProperty("java.class.path"), HostMain.class.getName()));
    command.addAll(List.of(door.toString(), Integer.toString(number), place.name()));
    command.addAll(List.of(Integer.toString(place.number()), Integer.toString(place.devices())));
    var process =
        new ProcessBuilder(command)
            .redirectOutput(ProcessBuilder.Redirect.INHERIT)
            .redirectError(ProcessBuilder.Redirect.INHERIT)
            .start();
    try (var in = process.getOutputStream()) {
      in.write(secret.bytes());
    } catch (IOException ended) {
      // its exit is noticed
    }
    return process;
  }

  static List<String> options(List<String> own) {
    return own.stream().filter(option -> !option.matches(NOT_SHARED)).toList();
  }

  /** Ends when the other end of the line does, whatever its devices are at. */
  public static void main(String[] arguments) {
    var door = Path.of(arguments[0]);
    Thread.setDefaultUncaughtExceptionHandler((thread, e) -> uncaught(e));
    try {
      var secret = Secret.of(System.in.readNBytes(Secret.BYTES));
      var line = HostConnection.connect(door, secret);
      int number = Integer.parseInt(arguments[3]);
      int devices = Integer.parseInt(arguments[4]);
      var host = new HostMain(door.getParent(), line, arguments[2], number, devices);
      line.send(new HostConnectionMessage.Hello(Integer.parseInt(arguments[1])));
      host.serve();
    } catch (Throwable e) {
      if (!SharedFolder.isLeft(door)) {
        e.printStackTrace();
      }
    } finally {
      if (SharedFolder.isLeft(door)) {
        SharedFolder.delete(door.getParent());
      }
      Runtime.getRuntime().halt(1);
    }
  }

  /**
   * A user's thread may die of any exception, but after a JVM error, such as running out of memory,
   * other threads may have died too, so the process halts.
   */
  static void uncaught(Throwable e) {
    e.printStackTrace();
    if (e instanceof VirtualMachineError) {
      Runtime.getRuntime().halt(1);
    }
  }

  private void serve() throws IOException {
    for (var next = line.receive(); next.isPresent(); next = line.receive()) {
      switch (next.get()) {
        case HostConnectionMessage.Begin begin -> begin(begin);
        case HostConnectionMessage.Inputs inputs -> programs.came(inputs);
        case HostConnectionMessage.Over(var id) -> programs.over(id);
        case ToHost message -> loop.on(message);
        default -> throw new IllegalStateException("not for a host: " + next.get());
      }
    }
  }

  private void begin(HostConnectionMessage.Begin begin) {
    var its = folder.resolve(begin.folder());
    var groups = new SharedMemoryGroups().unrecorded();
    programs.begin(begin, its, new StageGroups.OnOneMachine(begin.stages(), groups, its));
  }

  /** A core that broke an invariant decides no more: better a lost host than one that is mute. */
  private void toCore(ToHost event) {
    try {
      loop.on(event);
    } catch (RuntimeException | Error broken) {
      broken.printStackTrace();
      Runtime.getRuntime().halt(1);
    }
  }

  private void perform(GangAction action) {
    switch (action) {
      case GangAction.Tell(var island, GangMessage.Broke(int host, long order, var why)) ->
          line.send(new GangMessage.Broke(host, order, HostedPrograms.shortened(why)));
      case GangAction.Tell(var island, var message) -> line.send(message);
      default -> threads.perform(action);
    }
  }
}
