package dev.muster.master;

import dev.muster.master.console.RemoteConsole;
import dev.muster.master.jmx.RemoteBeans;
import dev.muster.master.job.state.JobConfig;
import dev.muster.master.report.TracesOutlet;
import dev.muster.master.wiring.MasterGroup;
import dev.muster.master.wiring.QuorumLostException;
import dev.muster.master.wiring.RunningMaster;
import dev.muster.master.wiring.SupersededException;
import dev.muster.os.Signals;
import dev.muster.protocol.Exit;
import dev.muster.protocol.job.JobSpecException;
import dev.muster.protocol.job.MasterSettings;
import dev.muster.protocol.job.ShellLine;
import dev.muster.protocol.run.ExitCode;
import dev.muster.protocol.run.MasterFile;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.SeatStatus;
import dev.muster.protocol.run.StoredJob;
import dev.muster.protocol.tls.Admissions;
import dev.muster.protocol.tls.Token;
import dev.muster.worker.link.OwnAddress;
import java.io.BufferedReader;
import java.io.FileDescriptor;
import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.channels.Channels;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The process of a master. */
public final class MasterMain {
  private static final Logger LOG = LoggerFactory.getLogger(MasterMain.class);
  private static final int FAILED = 1;
  private static final int USAGE = 2;
  private static final int BROKEN_INVARIANT = 70;
  private static final int SIGNAL_EXIT = 128;

  /**
   * What the standard input is for. A line {@code stop}, with the number of a signal or without,
   * ends the job.
   */
  public enum Input {
    UNREAD,
    /** The end of the input ends the job, or makes the master of a seat leave it. */
    ATTACHED,
    /** At the end of the input, the master dies with its command, and the workers train on. */
    WATCHED
  }

  /**
   * Which run, and where to listen.
   *
   * @param folder with {@code job.conf} and {@code secret}; a journal in it is resumed
   * @param listen port 0 takes the former master's or any
   * @param founding token that makes the authority of a new run over several hosts; null: chance
   * @param group the masters of this run
   */
  public record Options(
      RunFolder folder, InetSocketAddress listen, Input input, Token founding, MasterGroup group) {}

  private MasterMain() {}

  /** Arguments: run folder, host:port, optionally {@code --attached}. */
  public static void main(String[] args) {
    if (args.length < 2 || args.length > 3) {
      System.err.println("usage: MasterMain RUN_FOLDER HOST:PORT [--attached]");
      System.exit(USAGE);
    }
    int colon = args[1].lastIndexOf(':');
    var listen =
        new InetSocketAddress(
            args[1].substring(0, colon), Integer.parseInt(args[1].substring(colon + 1)));
    var input = args.length == 3 && args[2].equals("--attached") ? Input.ATTACHED : Input.UNREAD;
    System.exit(
        run(new Options(new RunFolder(Path.of(args[0])), listen, input, null, MasterGroup.ALONE)));
  }

  /**
   * Runs one job to its end; returns the exit code of its result, or 1 or 2 with one message on
   * standard error.
   */
  public static int run(Options options) {
    RunningMaster master;
    MasterSettings terms;
    try {
      var folder = options.folder();
      var settings = StoredJob.inForce(folder, Map.of());
      terms = settings.master();
      var wanted = JobConfig.of(folder.run(), settings);
      var started =
          JobConfig.of(folder.run(), StoredJob.started(folder))
              .withRanksPerAgent(wanted.ranksPerAgent());
      master =
          RunningMaster.start(
              folder,
              started,
              wanted,
              terms,
              options.group(),
              options.listen(),
              options.founding(),
              MasterMain::halt);
    } catch (JobSpecException | IllegalArgumentException wrong) {
      System.err.println(wrong.getMessage());
      return USAGE;
    } catch (IOException | IllegalStateException failed) {
      System.err.println("cannot start the master: " + failed.getMessage());
      return FAILED;
    }
    try (var remote = watched(options.folder(), terms, master);
        var console = remoteConsole(options.folder(), master.address().getAddress())) {
      return supervise(options, master);
    }
  }

  /** What the job's configuration names beside the run folder; without it the run goes on. */
  private static RemoteBeans watched(RunFolder folder, MasterSettings terms, RunningMaster master) {
    if (!terms.traces().isEmpty()) {
      master.tell(new TracesOutlet(terms.traces(), folder.run()));
    }
    try {
      return RemoteBeans.open(folder, terms.jmx());
    } catch (IOException failed) {
      LOG.error("no JMX from other machines: address={}", terms.jmx(), failed);
      return RemoteBeans.NONE;
    }
  }

  /**
   * Returns null if the run is for this host alone, or if the console cannot listen. A Slurm job is
   * watched from a login node, even if it has only one node.
   */
  private static RemoteConsole remoteConsole(RunFolder folder, InetAddress listening) {
    try {
      boolean forLoginNode =
          listening.isLoopbackAddress()
              && System.getenv("SLURM_JOB_ID") != null
              && !OwnAddress.all().isEmpty();
      if (!forLoginNode && Files.notExists(folder.authority())) {
        Files.deleteIfExists(folder.remoteConsole());
        return null;
      }
      var address =
          forLoginNode ? OwnAddress.listening(OwnAddress.name(), 0).getAddress() : listening;
      return RemoteConsole.open(
          folder, address, port -> OwnAddress.text(OwnAddress.ofAll(address, port), port));
    } catch (IOException | IllegalArgumentException failed) {
      LOG.warn("muster status will not work from other hosts: cause={}", failed.toString());
      return null;
    }
  }

  private static int supervise(Options options, RunningMaster master) {
    LOG.info(
        "listening: run={} address={} secret={}; agents of this host join with them: muster agent"
            + " --run --join --secret",
        options.folder().run(),
        master.address(),
        options.folder().secret());
    var left = new CompletableFuture<Integer>();
    boolean seated = options.group().isSeated();
    boolean others = seated || options.group().all().size() > 1;
    Signals.onStop(signal -> {
      if (others) { // the host goes, the run does not
        left.complete(SIGNAL_EXIT + Signals.number(signal));
      } else {
        master.stop(0, "signal " + signal);
      }
    });
    if (options.input() != Input.ATTACHED) {
      showToken(options, master);
    }
    Consumer<String> orphaned =
        reason -> {
          if (left.isDone() || master.result().isDone()) {
            return; // This process has interrupted the reading itself.
          }
          if (options.input() == Input.WATCHED) {
            Runtime.getRuntime().halt(SIGNAL_EXIT + Signals.number("KILL"));
          } else if (seated) {
            left.complete(SIGNAL_EXIT + Signals.number("TERM"));
          } else {
            master.stop(0, reason);
          }
        };
    var commands =
        Thread.ofPlatform()
            .daemon()
            .name("commands")
            .unstarted(() -> obeyStandardInput(master, orphaned));
    if (options.input() != Input.UNREAD) {
      commands.start();
    }
    var ended = master.result().thenApply(Result::exitCode).applyToEither(left, code -> code);
    try {
      int code = ended.join();
      if (!master.result().isDone()) {
        master.resign();
      }
      return code;
    } catch (CompletionException failed) {
      System.err.println("the master ends: " + failed.getCause().getMessage());
      if (seated && failed.getCause() instanceof SupersededException) {
        // Its journal is of no use any more, and the node's next master waits for this exit.
        Runtime.getRuntime().halt(SeatStatus.SUPERSEDED);
      }
      return failed.getCause() instanceof QuorumLostException ? ExitCode.REQUEUE : USAGE;
    } finally {
      master.close();
      commands.interrupt(); // a JVM that exits waits 300 ms for a thread that reads
    }
  }

  /** What another host types, for the user who started this master. */
  private static void showToken(Options options, RunningMaster master) {
    var folder = options.folder();
    try {
      var admissions = Admissions.find(folder);
      var file = RunFiles.read(folder.master(), MasterFile.class);
      if (admissions.isPresent() && file.isPresent() && !admissions.get().tokens().isEmpty()) {
        var address =
            options.group().isAlone()
                ? OwnAddress.text(file.get().host(), master.address().getPort())
                : String.join(",", options.group().all());
        var token = admissions.get().tokens().getLast();
        System.out.println(
            JoinLine.mayShowToken()
                ? "muster agent --join " + ShellLine.quoted(address) + " --token " + token.text()
                : "agents join at " + address + "; " + JoinLine.whereToGetToken(folder));
      }
    } catch (IOException unreadable) {
      LOG.warn("cannot show the token: cause={}", unreadable.toString());
    }
  }

  private static void obeyStandardInput(RunningMaster master, Consumer<String> ended) {
    var interruptible = new FileInputStream(FileDescriptor.in).getChannel();
    var bytes = Channels.newInputStream(interruptible); // its reader would wait for a full buffer
    try (var in = new BufferedReader(new InputStreamReader(bytes, StandardCharsets.UTF_8))) {
      for (var line = in.readLine(); line != null; line = in.readLine()) {
        obey(line.strip().split(" "), master);
      }
      ended.accept("the command that started the run has ended");
    } catch (IOException unreadable) {
      ended.accept("standard input cannot be read: " + unreadable.getMessage());
    }
  }

  /** {@code stop}, or {@code stop SIGNAL} with the number of one that the ranks are to hear. */
  private static void obey(String[] words, RunningMaster master) {
    if (words[0].equals("stop") && words.length == 1) {
      master.stop(0, "stop was asked for");
    } else if (words[0].equals("stop") && words[1].matches("[1-9]\\d?")) {
      int signal = Integer.parseInt(words[1]);
      master.stop(signal, "stop was asked for by " + Exit.signal(signal));
    }
  }

  /**
   * No shutdown hooks: they could wait for what is broken. The agents keep the workers for the
   * lease.
   */
  private static void halt(Throwable broken) {
    LOG.error("the master ends: exitCode={}", BROKEN_INVARIANT, broken);
    Runtime.getRuntime().halt(BROKEN_INVARIANT);
  }
}
