package dev.muster.cli;

import dev.muster.cli.attach.ConsoleClient;
import dev.muster.cli.attach.FoundRun;
import dev.muster.cli.attach.RendezvousRun;
import dev.muster.cli.attach.RunChoice;
import dev.muster.cli.process.Interrupts;
import dev.muster.cli.process.Pids;
import dev.muster.protocol.run.MasterFile;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** {@code muster stop}. */
@Command(
    name = "stop",
    description = "Stop a run at its next step boundary and wait until it has ended.",
    footer = {"", "Examples:", "  muster stop", "  muster stop llama --timeout 60"})
final class StopCommand implements Callable<Integer> {
  private static final long POLL_NS = TimeUnit.MILLISECONDS.toNanos(100);

  @Mixin private HelpOption help;
  @Mixin private RunChoice choice;
  @Spec private CommandSpec spec;

  @Option(
      names = "--timeout",
      paramLabel = "SECONDS",
      description = "How long to wait. Default: 60.")
  private int timeoutSeconds = 60;

  @Parameters(arity = "0..1", paramLabel = "RUN", description = RunChoice.RUN)
  private String run;

  @Override
  public Integer call() throws Exception {
    var found = choice.find(run);
    var master = found.localMaster();
    var console = found.console();
    if (found.result().isPresent() || master.isEmpty() && console.isEmpty()) {
      say("nothing to stop: run=" + id(found) + " has no running master");
      if (found instanceof RendezvousRun
          && found.result().filter(r -> ExitCodes.isComplete(r.exitCode())).isEmpty()) {
        say("a scheduler may start it again; prevent that with scancel or kubectl delete job");
      }
      return ExitCodes.SUCCESS;
    }
    try {
      var at = console.orElseThrow(() -> new IOException("it has no console yet"));
      var answer = new ConsoleClient(at).order("stop", "");
      if (!answer.accepted()) {
        throw new IOException(answer.message());
      }
      say(answer.message());
    } catch (IOException e) {
      if (master.isEmpty()) {
        throw UserError.failed(
            "the master has not confirmed the stop, and the run may or may not stop: run=%s cause=%s;"
                    .formatted(found.name(), e.getMessage())
                + " try again");
      }
      Pids.terminate(master.get());
      say("sent SIGTERM to the master: pid=%d (%s)".formatted(master.get().pid(), e.getMessage()));
    }
    return await(found, master);
  }

  private int await(FoundRun found, Optional<MasterFile> local)
      throws IOException, InterruptedException {
    var pause = Interrupts.none();
    long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(timeoutSeconds);
    while (System.nanoTime() - deadline < 0) {
      if (found.result().isPresent() || local.isPresent() && !Pids.lives(local.get())) {
        say("stopped: run=" + id(found));
        return ExitCodes.SUCCESS;
      }
      pause.await(POLL_NS);
    }
    throw UserError.failed(
        "still stopping after %d s: run=%s%s"
            .formatted(timeoutSeconds, id(found), local.map(m -> " pid=" + m.pid()).orElse("")));
  }

  private static String id(FoundRun found) {
    return Path.of(found.name()).getFileName().toString();
  }

  private void say(String text) {
    spec.commandLine().getOut().println(text);
  }
}
