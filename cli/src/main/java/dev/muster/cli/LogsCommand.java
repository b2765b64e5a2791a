package dev.muster.cli;

import dev.muster.cli.console.Screen;
import dev.muster.cli.console.StreamLineBuffer;
import dev.muster.cli.process.ByteTail;
import dev.muster.cli.process.Interrupts;
import dev.muster.cli.process.RankHistory;
import dev.muster.cli.process.RunsDirectory;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code muster logs}. */
@Command(
    name = "logs",
    description = "Print a worker's output.",
    footer = {
      "",
      "Examples:",
      "  muster logs --rank 2          the worker that has (or last had) rank 2 in the newest run",
      "  muster logs --rank 2 -f       keep printing new output",
      "  muster logs --worker n0/5     one worker process, even if it has exited"
    })
final class LogsCommand implements Callable<Integer> {
  private static final long POLL_NS = TimeUnit.MILLISECONDS.toNanos(200);
  private static final int PIECE_BYTES = 64 * 1024;

  @Mixin private HelpOption help;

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

  @Parameters(
      arity = "0..1",
      paramLabel = "RUN",
      description = "Run id or folder. Default: the newest.")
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
    if ((rank == null) == (worker == null)) {
      throw UserError.usage(
          "name one worker: expected exactly one of --rank R and --worker NODE/NUMBER");
    }
    var folder = RunsDirectory.standard().find(run);
    show(folder, worker == null ? new RankHistory(folder).worker(rank) : worker);
    return ExitCodes.SUCCESS;
  }

  private void show(RunFolder folder, String id) throws IOException, InterruptedException {
    var home = folder.logs().resolve(id.replace('/', '-'));
    if (Files.isDirectory(home)) {
      show(folder, name -> new ByteTail(home.resolve(name + ".log"))::read);
      return;
    }
    try (var elsewhere = RemoteWorkerOutput.of(folder, id)) {
      show(folder, elsewhere::stream);
    }
  }

  private void show(RunFolder folder, Function<String, Source> sources)
      throws IOException, InterruptedException {
    var streams = new ArrayList<Stream>();
    for (var name : stream == null ? new String[] {"stdout", "stderr"} : new String[] {stream}) {
      streams.add(new Stream(sources.apply(name), new StreamLineBuffer()));
    }
    var pause = Interrupts.none();
    boolean ended;
    do {
      ended = !follow || ended(folder);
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

  private static boolean ended(RunFolder folder) throws IOException {
    return RunFiles.read(folder.result(), Result.class).isPresent();
  }
}
