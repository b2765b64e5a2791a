package dev.muster.worker.gang.threads;

import dev.muster.worker.gang.Program;
import dev.muster.worker.gang.ProgramId;
import dev.muster.worker.gang.line.HostConnection;
import dev.muster.worker.gang.line.HostConnectionMessage;
import dev.muster.worker.gang.line.SharedFolder;
import dev.muster.worker.gang.line.Values;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * A program that other processes compute: what each stage gave passes through here as it travels,
 * and is read for the client only.
 */
final class RemoteProgram {
  private static final int SMALL_BYTES = 32 << 10;
  private static final int STAGE_BYTES = 2 << 20; // what all devices give has to fit into a message

  private final Program program;
  private final Path folder;
  private final HostConnectionMessage.Begin begin;
  private final Results results;
  private final ReferenceCount uses;

  /**
   * Makes its folder.
   *
   * @param folder new, of its own
   * @throws IOException the work cannot travel
   */
  RemoteProgram(ProgramId id, Program program, StageWork work, Values values, Path folder)
      throws IOException {
    this.program = program;
    this.folder = Files.createDirectory(folder);
    this.results = new Results(program);
    this.uses = new ReferenceCount(() -> SharedFolder.delete(folder));
    try {
      var bytes = values.write(work, work(folder), SMALL_BYTES);
      var name = folder.getFileName().toString();
      this.begin = new HostConnectionMessage.Begin(id, name, program, bytes);
      HostConnection.encode(begin); // refuses a program that no message can hold
    } catch (IOException | RuntimeException e) {
      uses.leave();
      throw e;
    }
  }

  /** Makes one in a new folder, or refuses work that cannot travel. */
  static RemoteProgram of(
      ProgramId id, Program program, StageWork work, Values values, Path folder) {
    try {
      return new RemoteProgram(id, program, work, values, folder);
    } catch (IOException e) {
      throw new IllegalArgumentException(
          "the work of program %s must run in other processes: %s"
              .formatted(program.name(), e.getMessage()),
          e);
    }
  }

  /** File of a work that is large. */
  static Path work(Path folder) {
    return folder.resolve("work");
  }

  /** File of a value that is large. */
  static Path output(Path folder, int stage, int rank) {
    return folder.resolve(stage + "-" + rank);
  }

  Path output(int stage, int rank) {
    return output(folder, stage, rank);
  }

  /** What a value may have that is no file. */
  static int smallBytes(int devices) {
    return Math.min(SMALL_BYTES, STAGE_BYTES / devices);
  }

  /** The message that tells a host of it. */
  HostConnectionMessage.Begin begin() {
    return begin;
  }

  Results results() {
    return results;
  }

  /** Hosts and the client: the folder is there as long as any of them. */
  ReferenceCount uses() {
    return uses;
  }

  /** What its client gets. */
  Map<String, List<Object>> last(Values values) throws IOException {
    var last = new TreeMap<String, List<Object>>();
    for (var each : results.last().entrySet()) {
      int stage =
          program.stages().stream().map(Program.Stage::name).toList().indexOf(each.getKey());
      last.put(each.getKey(), read(values, folder, stage, each.getValue()));
    }
    return last;
  }

  /** Values of all devices of a stage. */
  static List<Object> read(Values values, Path folder, int stage, List<Object> written)
      throws IOException {
    var read = new ArrayList<Object>();
    for (var each : written) {
      read.add(values.read((byte[]) each, output(folder, stage, read.size())));
    }
    return java.util.Collections.unmodifiableList(read);
  }
}
