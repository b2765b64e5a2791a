package dev.muster.cli.ssh;

import dev.muster.cli.ExitCodes;
import dev.muster.cli.Tokens;
import dev.muster.cli.UserError;
import dev.muster.cli.Version;
import dev.muster.cli.console.Screen;
import dev.muster.cli.process.Interrupts;
import dev.muster.cli.ssh.NodeMessages.Facts;
import dev.muster.os.Signals;
import dev.muster.protocol.tls.Token;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/** Checks all hosts, then starts the line on each and follows them until all have ended. */
final class SshRun {
  private static final long POLL_NS = TimeUnit.MILLISECONDS.toNanos(50);

  /** By default, the sshd of a jump host refuses more than ten logins at once. */
  private static final int LOGINS_AT_ONCE = 8;

  private final String ssh;
  private final HostLines lines;
  private final List<Map<String, String>> environments;
  private final Screen screen;
  private final Screen errors = new Screen(System.err, 0);
  private final List<SshSession> sessions = new ArrayList<>();
  private final Interrupts interrupts = Interrupts.install();

  SshRun(String ssh, HostLines lines, List<Map<String, String>> environments, Screen screen) {
    this.ssh = ssh;
    this.lines = lines;
    this.environments = environments;
    this.screen = screen;
  }

  /** Returns the run's exit code. */
  int run() throws IOException, InterruptedException {
    try {
      int signal = logIn();
      if (signal != 0) {
        return ExitCodes.signal(signal);
      }
      requireReady();
      start();
      return follow();
    } finally {
      sessions.forEach(SshSession::abort);
    }
  }

  /** Logs in to all hosts, and returns the signal that interrupted the logins, or 0. */
  private int logIn() throws IOException, InterruptedException {
    var hosts = lines.hosts();
    while (true) {
      long pending = sessions.stream().filter(session -> !session.settled()).count();
      if (sessions.size() < hosts.size() && pending < LOGINS_AT_ONCE) {
        var host = hosts.get(sessions.size());
        var resumed = sessions.isEmpty() ? lines.folderOfRun() : "";
        var question =
            new NodeMessages.Question(workingFolder(), lines.script(), host.name(), resumed);
        sessions.add(new SshSession(ssh, host, question, screen, errors));
      } else if (pending == 0) {
        return 0;
      } else {
        int signal = interrupts.await(POLL_NS);
        if (signal != 0) {
          return signal;
        }
      }
    }
  }

  /** Returns the shell's name for the folder, since a link such as /home may differ by host. */
  private static String workingFolder() {
    var real = Path.of("").toAbsolutePath();
    var typed = Path.of(System.getenv().getOrDefault("PWD", ""));
    try {
      return (typed.isAbsolute() && typed.toRealPath().equals(real) ? typed : real).toString();
    } catch (IOException stale) {
      return real.toString();
    }
  }

  private void requireReady() throws InterruptedException {
    var commit = Version.commit().orElse("");
    var problems = new ArrayList<String>();
    for (var session : sessions) {
      var problem = session.facts() == null ? session.failure() : problem(session.facts(), commit);
      if (!problem.isEmpty()) {
        problems.add("  " + session.host().destination() + ": " + problem);
      }
    }
    if (!problems.isEmpty()) {
      throw UserError.failed(
          "nothing was started, because %d of %d hosts cannot take part:\n%s"
              .formatted(problems.size(), sessions.size(), String.join("\n", problems)));
    }
  }

  private static String problem(Facts facts, String commit) {
    boolean otherCommit =
        !commit.isEmpty() && !facts.commit().isEmpty() && !commit.equals(facts.commit());
    if (otherCommit || !facts.version().equals(Version.text())) {
      return "another version of Muster: expected=%s %s actual=%s %s; install the same on all hosts"
          .formatted(Version.text(), commit, facts.version(), facts.commit());
    }
    return facts.problem();
  }

  private void start() throws IOException {
    var facts = sessions.stream().map(SshSession::facts).toList();
    var kept = facts.getFirst().token();
    var token = kept.isEmpty() ? Token.founding().text() : kept;
    var launch = UUID.randomUUID().toString();
    for (int index = 0; index < sessions.size(); index++) {
      var environment = new HashMap<>(environments.get(index));
      if (named()) {
        environment.put("MUSTER_LAUNCH", launch);
        environment.put(SshFlags.HOST_COUNT, "" + sessions.size());
      } else if (sessions.size() > 1) {
        environment.putIfAbsent(Tokens.VARIABLE, token);
      }
      sessions.get(index).start(new NodeMessages.Start(lines.words(index, facts), environment));
    }
    Thread.ofPlatform().daemon().start(this::showUnfinishedLines);
  }

  private boolean named() {
    return lines.named(sessions.getFirst().facts());
  }

  /** Runs on a thread of its own, so that a blocked terminal cannot hold up a signal. */
  private void showUnfinishedLines() {
    while (true) {
      LockSupport.parkNanos(2 * POLL_NS);
      sessions.forEach(SshSession::showUnfinishedLines);
    }
  }

  private int follow() throws InterruptedException {
    var ending = new RunEnding(sessions.size(), lines.fewestNodes(), named());
    var running = new ArrayList<>(sessions);
    while (!running.isEmpty()) {
      int signal = interrupts.await(POLL_NS);
      if (signal != 0) {
        var asked = ending.interrupted(signal);
        if (asked == RunEnding.Step.LEAVE) {
          return ending.exitCode();
        }
        take(asked, signal);
      }
      for (var session : List.copyOf(running)) {
        if (!session.alive()) {
          running.remove(session);
          int index = sessions.indexOf(session);
          if (session.lost()) {
            session.awaitOutput();
            errors.line("lost the connection to " + session.host().name());
            ending.lost(index, System.nanoTime());
          } else {
            ending.exited(index, session.exitCode(), System.nanoTime());
          }
        }
      }
      var due = ending.due(System.nanoTime());
      take(due, Signals.number("TERM"));
      if (due == RunEnding.Step.STOP) {
        errors.line(
            ("stopping the run: %d of %d hosts are left, and it needs %d;"
                    + " --nnodes MIN:MAX allows fewer")
                .formatted(running.size(), sessions.size(), lines.fewestNodes()));
      }
    }
    for (var session : sessions) {
      session.awaitOutput();
    }
    return ending.exitCode();
  }

  /** An unnamed run is stopped through its first node, so the other nodes save before they end. */
  private void take(RunEnding.Step step, int signal) {
    switch (step) {
      case STOP ->
          (named() ? sessions : sessions.subList(0, 1)).forEach(each -> each.signal(signal));
      case KILL -> sessions.forEach(each -> each.signal(signal));
      case HANG_UP -> sessions.forEach(SshSession::hangUp);
      default -> {}
    }
  }
}
