package dev.muster.cli;

import dev.muster.cli.process.RunsDirectory;
import dev.muster.cli.rendezvous.RendezvousStore;
import dev.muster.cli.rendezvous.RunSigning;
import dev.muster.cli.rendezvous.SealedRecord;
import dev.muster.protocol.RunId;
import dev.muster.protocol.job.UserPath;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.tls.Token;
import dev.muster.state.storage.Storages;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** {@code muster checkpoints sign}. */
@Command(
    name = "sign",
    description =
        "Sign the checkpoints and the record of a stopped run, to accept checkpoints that it has"
            + " not signed, or to give it the token in $MUSTER_TOKEN.",
    footer = {
      "",
      "Without --yes, only prints what the run would resume with.",
      "",
      "Examples:",
      "  muster checkpoints sign s3://bucket/llama",
      "  muster checkpoints sign s3://bucket/llama --yes"
    })
final class CheckpointsSignCommand implements Callable<Integer> {
  @Mixin private HelpOption help;
  @Spec private CommandSpec spec;

  @Parameters(
      paramLabel = "FOLDER|URI",
      description = "The --checkpoints of a named run, or the run folder of any other.")
  private String place;

  @Option(names = "--yes", description = "Sign what is printed.")
  private boolean yes;

  @Option(
      names = "--former-token",
      paramLabel = "FILE",
      description = "The run's token until now, which decrypts the arguments of its last reload.")
  private String formerToken;

  @Override
  public Integer call() throws InterruptedException {
    try {
      var where = Storages.absolute(UserPath.expand(place));
      if (!Storages.remote(where) && Files.exists(new RunFolder(Path.of(where)).secret())) {
        signUnnamed(new RunFolder(Path.of(where)));
      } else {
        signNamed(RendezvousStore.at(where));
      }
      return ExitCodes.SUCCESS;
    } catch (IOException e) {
      throw UserError.failed("cannot sign the run: place=" + place + " cause=" + e.getMessage());
    }
  }

  private void signUnnamed(RunFolder folder) throws IOException {
    var checkpoints = CheckpointTrust.adoption(folder);
    say("run               " + folder.run());
    say("steps to sign     " + checkpoints.foreignSteps());
    if (isConfirmed()) {
      Preflight.noLivingMaster(folder);
      checkpoints.signAll();
      say("signed; the run resumes with --resume");
    }
  }

  private void signNamed(RendezvousStore store) throws IOException, InterruptedException {
    var name = RunSigning.of(store).record().name();
    var home = RunId.valid(name) ? RunsDirectory.standard().path().resolve(name) : null;
    var token = (yes ? RunToken.of(store, home) : RunToken.peek(store, home)).token();
    var known = new ArrayList<>(List.of(token));
    if (Storages.remote(store.place())) {
      RunToken.known(store, home).ifPresent(known::add);
    }
    Optional.ofNullable(formerToken)
        .map(text -> Tokens.read(text, "--former-token"))
        .filter(former -> former.founds().isPresent())
        .ifPresent(known::add);
    var signing = RunSigning.of(store, known.toArray(Token[]::new));
    final var checkpoints =
        RendezvousStore.adoption(store.place(), token.secretOfRun().orElseThrow());
    var command = signing.record().job().getOrDefault("command", "");
    boolean isHidden = SealedRecord.isDigest(command);
    say("run               " + name);
    say("command           " + (isHidden ? "(encrypted with another token)" : command));
    say("first world size  " + signing.record().firstWorkers());
    say("resumes with      " + signing.revision().describe());
    say("steps to sign     " + checkpoints.foreignSteps());
    if (isHidden && signing.revision().number() > 0) {
      say("the arguments of the last reload are encrypted: pass --former-token, or reload again");
    }
    if (isConfirmed()) {
      signing.requireStopped();
      checkpoints.signAll();
      signing.sign(token);
      say("signed; the run's own command resumes it");
    }
  }

  private boolean isConfirmed() {
    if (!yes) {
      say("nothing was signed; if all of this is yours, repeat the command with --yes");
    }
    return yes;
  }

  /** Control characters in unverified text could hide a part of it on a terminal. */
  private void say(String line) {
    spec.commandLine().getOut().println(line.replaceAll("\\p{C}", "?"));
  }
}
