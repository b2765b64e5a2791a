package dev.muster.worker.gang.threads;

import dev.muster.worker.gang.ProgramId;
import dev.muster.worker.gang.line.HostConnectionMessage;
import dev.muster.worker.gang.line.Values;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.function.Consumer;

/** The programs of a process that computes for the islands of another one. Any thread. */
final class HostedPrograms {
  private static final int REASON_CHARS_MAX = 16 << 10;

  private final Consumer<Object> line;
  private final Values values = new Values(StageWork.class);
  private final Map<ProgramId, Hosted> programs = new ConcurrentHashMap<>();

  private record Hosted(Computation computation, RemoteData data) {}

  /** The line takes the outputs, and says when a program's folder is no longer used. */
  HostedPrograms(Consumer<Object> line) {
    this.line = line;
  }

  void begin(HostConnectionMessage.Begin begin, Path folder, StageGroups groups) {
    var id = begin.program();
    var data = new RemoteData(id, begin.stages(), folder, values, line);
    var uses = new ReferenceCount(() -> line.accept(new HostConnectionMessage.Left(id)));
    var work = work(begin.work(), RemoteProgram.work(folder));
    programs.put(id, new Hosted(new Computation(begin.stages(), work, groups, data, uses), data));
  }

  /** Read by the first device that needs it: what is wrong there ends its program only. */
  private StageWork work(byte[] written, Path file) {
    var read = new FutureTask<>(() -> (StageWork) values.read(written, file));
    return shard -> {
      read.run();
      try {
        return read.get().compute(shard);
      } catch (ExecutionException e) {
        throw new IOException("cannot read the program's work: " + e.getCause(), e);
      }
    };
  }

  void came(HostConnectionMessage.Inputs inputs) {
    var program = programs.get(inputs.program());
    if (program != null) {
      program.data().came(inputs.stage(), inputs.values());
    }
  }

  void over(ProgramId id) {
    programs.remove(id).computation().close();
  }

  /** Returns null if the program is over. */
  Computation computation(ProgramId id) {
    var program = programs.get(id);
    return program == null ? null : program.computation();
  }

  /** Cuts the reason for a failure to what a message holds. */
  static String shortened(String why) {
    return why.length() <= REASON_CHARS_MAX ? why : why.substring(0, REASON_CHARS_MAX) + "…";
  }
}
