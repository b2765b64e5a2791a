package dev.muster.worker.gang.threads;

import dev.muster.worker.gang.Program;
import dev.muster.worker.gang.ProgramId;
import dev.muster.worker.gang.line.HostConnectionMessage;
import dev.muster.worker.gang.line.Values;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;

/** What stages get and give on a host that is a process: all comes from and goes to its island. */
final class RemoteData implements StageData {
  private final ProgramId id;
  private final Program program;
  private final Path folder;
  private final Values values;
  private final Consumer<Object> line;
  private final Results written; // as it came
  private final Map<Integer, List<Object>> read = new ConcurrentHashMap<>();

  RemoteData(ProgramId id, Program program, Path folder, Values values, Consumer<Object> line) {
    this.id = id;
    this.program = program;
    this.folder = folder;
    this.values = values;
    this.line = line;
    this.written = new Results(program);
  }

  /** All that a stage gave is here. */
  void came(int stage, List<byte[]> all) {
    written.of(stage).complete(List.copyOf(all));
  }

  /** Read once for all devices. */
  @Override
  public List<Object> await(int stage) {
    var its = written.await(stage);
    return read.computeIfAbsent(stage, ignored -> read(stage, its));
  }

  private List<Object> read(int stage, List<Object> its) {
    try {
      return RemoteProgram.read(values, folder, stage, its);
    } catch (IOException e) {
      throw new UncheckedIOException(e.getMessage(), e);
    }
  }

  @Override
  public void put(int stage, int rank, Object output) throws IOException {
    int small = RemoteProgram.smallBytes(program.stages().get(stage).devices());
    var value = values.write(output, RemoteProgram.output(folder, stage, rank), small);
    line.accept(new HostConnectionMessage.Output(id, stage, rank, value));
  }

  @Override
  public void end(String why) {
    written.end(why);
  }
}
