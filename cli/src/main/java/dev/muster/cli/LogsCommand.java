package dev.muster.cli;

import dev.muster.cli.attach.ConsoleClient;
import dev.muster.cli.attach.FoundRun;
import dev.muster.cli.attach.RendezvousRun;
import dev.muster.cli.attach.RunChoice;
import dev.muster.cli.console.Screen;
import dev.muster.cli.console.StreamLineBuffer;
import dev.muster.cli.process.ByteTail;
import dev.muster.cli.process.Interrupts;
import dev.muster.cli.process.RankHistory;
import dev.muster.master.jmx.JobMXBean.RankRow;
import dev.muster.protocol.run.FirstCause;
import dev.muster.protocol.run.Result;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** {@code muster logs}. */
@Command(
    name = "logs",
    description = {
      "Print a worker's output.",
      "Without a flag, that of the worker whose failure has ended the run, or else of rank 0."
    },
    footer = {
      "",
      "Examples:",
      "  muster logs --rank 2        # the worker that has (or last had) rank 2 in the newest run",
      "  muster logs --rank 2 -f     # keep printing new output",
      "  muster logs --worker n0/5   # one worker process, even if it has exited"
    })
final class LogsCommand implements Callable<Integer> {
  private static final long POLL_NS = TimeUnit.MILLISECONDS.toNanos(200);
  private static final int PIECE_BYTES = 64 * 1024;

  @Mixin private HelpOption help;
  @Mixin private RunChoice choice;
  @Spec private CommandSpec spec;

  @Option(
      names = "--rank",
      paramLabel = "R",
      description = "Show the current or last worker of this rank.")
  private Integer rank;

  @Option(
      names = "--worker",
      paramLabel = "NODE/NUMBER",
      description = "Select a worker by its id.")
  private String worker;

  @Option(
      names = "--stream",
      paramLabel = "stdout|stderr",
      description = "Show only this stream. Default: both.")
  private String stream;

  @Option(
      names = {"-f", "--follow"},
      description = "Follow the output until the run ends.")
  private boolean follow;

  @Parameters(arity = "0..1", paramLabel = "RUN", description = RunChoice.RUN)
  private String run;

  private final Screen screen;

  LogsCommand() {
    this(new Screen(System.out, 0)); // bytes as they are, also on a terminal
  }

  LogsCommand(Screen screen) {
    this.screen = screen;
  }

  @Override
  public Integer call() throws Exception {
    if (rank != null && worker != null) {
      throw UserError.usage("name one worker: expected only one of --rank and --worker");
    }
    var found = choice.findAnywhere(run);
    if (rank == null && worker == null) {
      worker = found.result().map(Result::firstCause).map(FirstCause::worker).orElse(null);
      rank = 0;
      spec.commandLine()
          .getErr()
          .println(
              worker == null
                  ? "muster: this is rank 0; --rank selects another"
                  : "muster: this is worker %s, whose failure has ended the run".formatted(worker));
    }
    var id = worker == null ? workerOfRank(found) : worker;
    var home = found.logs(id);
    if (home.isPresent()) {
      show(found, name -> new ByteTail(home.get().resolve(name + ".log"))::read);
    } else {
      show(found, RemoteWorkerOutput.of(found, id)::stream);
    }
    return ExitCodes.SUCCESS;
  }

  /** The folders of a named run that this host sees may be those of former masters. */
  private String workerOfRank(FoundRun found) throws IOException {
    var folder = found.folder();
    try {
      var console = found instanceof RendezvousRun ? found.console().orElse(null) : null;
      var job = console == null ? null : new ConsoleClient(console).view().job();
      for (var member : job == null ? List.<RankRow>of() : job.ranks()) {
        if (member.rank() == rank) {
          return member.worker();
        }
      }
    } catch (UserError unreachable) {
      folder.orElseThrow(() -> unreachable);
    }
    if (folder.isEmpty()) {
      throw UserError.failed(
          "no worker has that rank now, and the run's logs are on its nodes: rank=%d run=%s"
              .formatted(rank, found.name()));
    }
    return new RankHistory(folder.get()).worker(rank);
  }

  private void show(FoundRun found, Function<String, Source> sources)
      throws IOException, InterruptedException {
    var streams = new ArrayList<Stream>();
    for (var name : stream == null ? new String[] {"stdout", "stderr"} : new String[] {stream}) {
      streams.add(new Stream(sources.apply(name), new StreamLineBuffer()));
    }
    var pause = Interrupts.none();
    boolean ended;
    do {
      ended = !follow || found.result().isPresent();
      for (var next : streams) {
        show(next);
      }
    } while (!ended && !screen.closed() && pause.await(POLL_NS) == 0);
    streams.forEach(each -> screen.end(each.voice, ""));
  }

  /** Bytes that a worker prints, one after the other. */
  interface Source {
    /** Fills a piece from its start; 0: nothing new. */
    int read(byte[] piece) throws IOException;
  }

  private record Stream(Source tail, StreamLineBuffer voice) {}

  private void show(Stream stream) throws IOException {
    var piece = new byte[PIECE_BYTES];
    for (int read = stream.tail.read(piece);
        read > 0 && !screen.closed();
        read = stream.tail.read(piece)) {
      screen.say(stream.voice, "", piece, read, System.nanoTime());
    }
    screen.look(stream.voice, "", System.nanoTime());
  }
}
