package dev.muster.cli.ssh;

import static java.nio.charset.StandardCharsets.UTF_8;

import dev.muster.cli.ExitCodes;
import dev.muster.cli.Installation;
import dev.muster.cli.Version;
import dev.muster.cli.rendezvous.RunPointer;
import dev.muster.cli.ssh.NodeMessages.Facts;
import dev.muster.cli.ssh.NodeMessages.Question;
import dev.muster.cli.ssh.NodeMessages.Start;
import dev.muster.cli.torchrun.PythonClient;
import dev.muster.os.Signals;
import dev.muster.os.UserEnvironment;
import dev.muster.protocol.job.UserPath;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunJson;
import dev.muster.protocol.tls.Admissions;
import dev.muster.protocol.tls.Token;
import dev.muster.worker.link.OwnAddress;
import java.io.BufferedReader;
import java.io.File;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.UnknownHostException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The program that ssh starts on a host: it answers the launcher's question, then runs the host's
 * line.
 */
public final class SshNode {
  /** The word after {@code muster}. Users do not type it, so no help lists it. */
  public static final String COMMAND = "ssh-node";

  /** As long as the launcher's ssh waits for a silent host. */
  private static final Duration SILENCE = Duration.ofSeconds(60);

  private SshNode() {}

  /** Talks to the launcher on standard input and output, and returns the line's exit code. */
  public static int run() throws IOException, InterruptedException {
    var in = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    var questionMessage = in.readLine();
    if (questionMessage == null) {
      return ExitCodes.USAGE;
    }
    var question = RunJson.value(questionMessage.getBytes(UTF_8), Question.class);
    // The first line break ends whatever the user's shell has printed.
    System.out.print("\n" + NodeMessages.MARK);
    System.out.writeBytes(RunJson.bytes(facts(question)));
    System.out.println();
    var startMessage = in.readLine();
    if (startMessage == null) {
      return ExitCodes.FAILED;
    }
    var watch =
        new LauncherWatch(
            start(question, RunJson.value(startMessage.getBytes(UTF_8), Start.class)), SILENCE);
    Signals.onEach(watch::signal);
    return watch.follow(in);
  }

  private static Facts facts(Question question) throws IOException {
    var folder = Path.of(question.folder());
    var problem = "";
    if (!Files.isDirectory(folder)) {
      problem = "no such folder: " + folder + "; create it there, with the script";
    } else if (!Files.isReadable(folder.resolve(question.script()))) {
      problem = "no such script: " + folder.resolve(question.script()) + "; copy it there";
    }
    var resumed = question.resumed().isEmpty() ? null : resumed(folder, question.resumed());
    try (var free = new ServerSocket(0)) {
      return new Facts(
          Version.text(),
          Version.commit().orElse(""),
          problem,
          address(question.name()),
          free.getLocalPort(),
          PythonClient.gpus(System.getenv()),
          resumed == null ? "" : token(resumed),
          resumed != null && Files.exists(RunPointer.file(RunPointer.wholeRun(resumed))));
    }
  }

  /**
   * The name that the user typed chooses the network. It may be an alias of ssh or a public address
   * before NAT, so the address at which ssh arrived comes next, and then the default interface.
   */
  private static String address(String name) {
    var connection = System.getenv().getOrDefault("SSH_CONNECTION", "").split(" ");
    return Stream.of(name, connection.length > 2 ? connection[2] : "localhost")
        .flatMap(each -> ownAddress(each).stream())
        .findFirst()
        .orElseGet(SshNode::defaultAddress);
  }

  private static Optional<String> ownAddress(String name) {
    try {
      return Optional.of(InetAddress.getByName(name))
          .filter(own -> !own.isLoopbackAddress() && !own.isLinkLocalAddress())
          .filter(own -> OwnAddress.card(own).isPresent())
          .map(InetAddress::getHostAddress);
    } catch (UnknownHostException alias) {
      return Optional.empty();
    }
  }

  private static String defaultAddress() {
    try {
      return OwnAddress.ofAll(InetAddress.ofLiteral("0.0.0.0"), 0).getHostAddress();
    } catch (IllegalArgumentException unclear) {
      return OwnAddress.name();
    }
  }

  private static Path resumed(Path folder, String run) {
    var below = folder.resolve("runs").resolve(run);
    return Files.isDirectory(below) ? below : folder.resolve(UserPath.expand(run));
  }

  /** The launcher that began the run made its token, and only the run's folder has kept it. */
  private static String token(Path run) throws IOException {
    var admissions = Admissions.find(new RunFolder(run));
    var tokens = admissions.isPresent() ? admissions.get().tokens() : List.<Token>of();
    return tokens.isEmpty() ? "" : tokens.getLast().text();
  }

  private static Process start(Question question, Start start) throws IOException {
    var command = new ArrayList<>(List.of(Installation.command().toString(), "run"));
    command.addAll(start.words());
    var builder = new ProcessBuilder(command).directory(new File(question.folder())).inheritIO();
    var environment = builder.environment();
    UserEnvironment.restore(environment);
    var path = environment.get("PATH");
    environment.putAll(start.environment());
    if (path != null && start.environment().containsKey("PATH")) {
      environment.merge("PATH", path, (launchers, own) -> launchers + ":" + own);
    }
    environment.put("PWD", question.folder());
    return builder.redirectInput(new File("/dev/null")).start();
  }
}
