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
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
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
      description =
          "Show only this stream. Default: both, one after the other; of logs on this host, the"
              + " one written last comes last.")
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
    var names = stream == null ? List.of("stdout", "stderr") : List.of(stream);
    if (home.isPresent()) {
      Function<String, Path> log = name -> home.get().resolve(name + ".log");
      show(found, byLastWrite(names, log), name -> new ByteTail(log.apply(name))::read);
    } else {
      show(found, names, RemoteWorkerOutput.of(found, id)::stream);
    }
    return ExitCodes.SUCCESS;
  }

  /** A log has no time for each line, so the streams cannot be merged. */
  private static List<String> byLastWrite(List<String> names, Function<String, Path> log) {
    return names.stream()
        .sorted(Comparator.comparingLong(name -> log.apply(name).toFile().lastModified()))
        .toList();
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

  private void show(FoundRun found, List<String> names, Function<String, Source> sources)
      throws IOException, InterruptedException {
    var streams = new ArrayList<Stream>();
    for (var name : names) {
      streams.add(new Stream(name, sources.apply(name), new StreamLineBuffer()));
    }
    var pause = Interrupts.none();
    boolean ended;
    do {
      ended = !follow || found.result().isPresent();
      for (var next : streams) {
        show(next);
        if (ended) { // An unfinished line must not follow the other stream.
          screen.end(next.voice, "");
        }
      }
    } while (!ended && !screen.closed() && pause.await(POLL_NS) == 0);
    streams.forEach(each -> screen.end(each.voice, ""));
  }

  /** Bytes that a worker prints, one after the other. */
  interface Source {
    /** Fills a piece from its start; 0: nothing new. */
    int read(byte[] piece) throws IOException;
  }

  private record Stream(String name, Source tail, StreamLineBuffer voice) {}

  private void show(Stream shown) throws IOException {
    var piece = new byte[PIECE_BYTES];
    int read = shown.tail.read(piece);
    if (read > 0 && stream == null && !follow) {
      spec.commandLine().getErr().println("muster: all of " + shown.name + ":");
    }
    for (; read > 0 && !screen.closed(); read = shown.tail.read(piece)) {
      screen.say(shown.voice, "", piece, read, System.nanoTime());
    }
    screen.look(shown.voice, "", System.nanoTime());
  }
}
