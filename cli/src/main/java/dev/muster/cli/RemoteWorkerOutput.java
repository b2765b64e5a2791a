package dev.muster.cli;

import dev.muster.cli.attach.ConsoleClient;
import dev.muster.cli.attach.FoundRun;
import dev.muster.cli.attach.LeaderConsole;
import java.io.IOException;

/** What a worker of another host prints: a master of the run asks its agent for it. */
final class RemoteWorkerOutput {
  private final FoundRun run;
  private final ConsoleClient master;
  private final String worker;

  private RemoteWorkerOutput(FoundRun run, ConsoleClient master, String worker) {
    this.run = run;
    this.master = master;
    this.worker = worker;
  }

  /** Returns the output, through the master, of a worker that has no log on this host. */
  static RemoteWorkerOutput of(FoundRun run, String worker) throws IOException {
    var console = run.console();
    if (console.isEmpty()) {
      throw UserError.failed(
          "no log of that worker on this host, and no master of the run to ask: worker=%s run=%s"
                  .formatted(worker, run.name())
              + "; it is on the worker's host");
    }
    var master = new ConsoleClient(new LeaderConsole(run, console.get()));
    return new RemoteWorkerOutput(run, master, worker);
  }

  /** One of {@code stdout} and {@code stderr}, from its first byte. */
  LogsCommand.Source stream(String name) {
    return new LogsCommand.Source() {
      private long from;
      private byte[] rest = new byte[0];
      private int shown;

      @Override
      public int read(byte[] piece) throws IOException {
        if (shown == rest.length) {
          rest = ask(name, from);
          from += rest.length;
          shown = 0;
        }
        int count = Math.min(piece.length, rest.length - shown);
        System.arraycopy(rest, shown, piece, 0, count);
        shown += count;
        return count;
      }
    };
  }

  private byte[] ask(String stream, long from) throws IOException {
    try {
      return master.output(worker, stream, from);
    } catch (IOException why) {
      if (run.result().isPresent()) {
        return new byte[0];
      }
      throw UserError.failed(why.getMessage());
    }
  }
}
