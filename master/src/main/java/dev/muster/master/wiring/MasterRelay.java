package dev.muster.master.wiring;

import dev.muster.master.jmx.Operator;
import dev.muster.master.jmx.Operator.Answer;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.report.RecoveryLog;
import dev.muster.master.report.RunReport;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.Nullable;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Observation;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.message.ToMasters.Subject;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunJson;
import dev.muster.protocol.tls.Token;
import dev.muster.worker.link.MasterLinks;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Carries the messages between masters that are not part of their log: the leader's reports, which
 * all masters keep in their run folders, and the requests of operators on any master's host.
 * Thread-safe.
 */
final class MasterRelay implements Operator, RunReport.Outlet {
  private static final Logger LOG = LoggerFactory.getLogger(MasterRelay.class);
  private static final int ANSWER_SECONDS = 10;

  /** A request for a worker's output; {@code by} is the address of the master that asks. */
  record Wanted(
      String by, long request, String worker, boolean errors, long from, @Nullable Boolean stack) {}

  /** A request to end the run; the ranks of an unmanaged command get the signal, unless it is 0. */
  record Stop(int signal, String reason) {}

  /** A piece of a worker's output, or why there is none. */
  record Piece(long request, byte[] bytes, String problem) {}

  private final String own;
  private final MasterLinks links;
  private final LeaderTracker who;
  private final Answers answers;
  private final WorkerOutputRequests outputs;
  private final SharedTokens tokens; // null if the master is alone
  private final FolderSettings settings; // null unless the master is alone
  private final AtomicLong requests = new AtomicLong();
  private final Map<Long, CompletableFuture<byte[]>> awaited = new ConcurrentHashMap<>();
  private volatile RunReport report;

  /**
   * Creates the relay of one master.
   *
   * @param own this master's address
   * @param links the links to the other masters
   * @param answers the core's answers to operators
   * @param outputs asks agents that are linked to this master
   */
  MasterRelay(
      String own,
      MasterLinks links,
      LeaderTracker who,
      Answers answers,
      WorkerOutputRequests outputs,
      SharedTokens tokens,
      FolderSettings settings) {
    this.own = own;
    this.links = links;
    this.who = who;
    this.answers = answers;
    this.outputs = outputs;
    this.tokens = tokens;
    this.settings = settings;
  }

  /** Called once, before any other method. */
  void reportsTo(RunReport ofMaster) {
    report = ofMaster;
  }

  /** Handles a message of another master that does not belong to the log. */
  void said(Subject subject, byte[] message) {
    try {
      switch (subject) {
        case EVENT -> report.relay(RunJson.value(message, Event.class));
        case PROGRESS -> report.publish(RunJson.value(message, Progress.class));
        case RESULT -> report.relay(RunJson.value(message, Result.class));
        case STOP -> stop(RunJson.value(message, Stop.class));
        case CHECKPOINT -> answers.checkpoint(text(message));
        case REPLACE, DRAIN -> pass(subject, text(message));
        case OUTPUT_WANTED -> read(RunJson.value(message, Wanted.class));
        case TOKENS -> tokens.decide(message);
        case OUTPUT -> told(RunJson.value(message, Piece.class));
        default -> {} // a heartbeat
      }
    } catch (IOException unreadable) {
      LOG.warn(
          "ignored an unreadable message from another master: subject={} cause={}",
          subject,
          unreadable.toString());
    }
  }

  private static String text(byte[] message) {
    return new String(message, StandardCharsets.UTF_8);
  }

  private static byte[] bytes(String text) {
    return text.getBytes(StandardCharsets.UTF_8);
  }

  // ---- reports of this master while it leads

  private void say(Subject subject, Object value) throws IOException {
    if (who.here() && !links.isEmpty()) {
      links.say(subject, RunJson.bytes(value));
    }
  }

  @Override
  public void event(Event event) throws IOException {
    say(Subject.EVENT, event);
  }

  @Override
  public void progress(Progress progress) throws IOException {
    say(Subject.PROGRESS, progress);
  }

  @Override
  public void result(Result outcome) throws IOException {
    say(Subject.RESULT, outcome);
  }

  @Override
  public void close() {
    // the links are closed separately
  }

  // ---- operators on this host

  /** Sends a stop request to the leader or, if there is none, to the next leader. */
  void stop(Stop stop) {
    who.whenKnown(() -> {
      if (!who.here()) {
        tell(who.leader(), Subject.STOP, stop);
      } else if (stop.signal() == 0) {
        who.tellCore(new JobEvent.StopRequested(stop.reason()));
      } else {
        who.tellCore(new JobEvent.Signalled(stop.signal(), stop.reason()));
      }
    });
  }

  @Override
  public void stop(String job, long generation, String reason) {
    stop(new Stop(0, reason));
  }

  @Override
  public void replace(WorkerId worker, String reason) {
    pass(Subject.REPLACE, worker + "\n" + reason);
  }

  @Override
  public void drain(NodeId node, String reason) {
    pass(Subject.DRAIN, node.name() + "\n" + reason);
  }

  /** Sends a request to the leader or, if there is none, to the next leader. */
  private void pass(Subject subject, String text) {
    who.whenKnown(() -> {
      var inbox = who.leading();
      if (inbox != null) {
        act(subject, text, inbox);
      } else {
        links.say(who.leader(), subject, bytes(text));
      }
    });
  }

  /** Replaces a worker or drains a node for an operator, which only the leader can do. */
  private void act(Subject subject, String text, LeaderInbox inbox) {
    var whom = text.substring(0, text.indexOf('\n'));
    var reason = text.substring(whom.length() + 1);
    if (subject == Subject.REPLACE) {
      var worker = WorkerId.parse(whom);
      var sentence = "worker %s is replaced: %s".formatted(worker, reason);
      report.observe(new Observation(RecoveryLog.REPLACING, sentence, Map.of("worker", whom)));
      inbox.whenWelcomed(
          worker.node(), () -> who.order(worker.node(), new ToAgent.Kill(worker, 0, reason)));
    } else {
      var node = new NodeId(whom);
      who.tellCore(
          new JobEvent.FromAgent(
              node, new ToMaster.Leaving(node, reason, ToMaster.Leaving.UNHURRIED_NS)));
    }
  }

  /** Agents are linked to the master that leads. */
  @Override
  public CompletionStage<byte[]> output(WorkerId worker, boolean errors, long from) {
    return who.here()
        ? outputs.ask(worker, errors, from, who::order)
        : passed(worker, errors, from, false);
  }

  @Override
  public CompletionStage<byte[]> stack(WorkerId worker) {
    return who.here() ? outputs.stack(worker, who::order) : passed(worker, false, 0, true);
  }

  private CompletionStage<byte[]> passed(
      WorkerId worker, boolean errors, long from, boolean stack) {
    var answer = new CompletableFuture<byte[]>();
    long request = requests.incrementAndGet();
    awaited.put(request, answer);
    answer.whenComplete((_, _) -> awaited.remove(request));
    tell(
        who.leader(),
        Subject.OUTPUT_WANTED,
        new Wanted(own, request, worker.toString(), errors, from, stack));
    return answer;
  }

  private void read(Wanted wanted) {
    var worker = WorkerId.parse(wanted.worker());
    var read =
        Boolean.TRUE.equals(wanted.stack())
            ? outputs.stack(worker, who::order)
            : outputs.ask(worker, wanted.errors(), wanted.from(), who::order);
    read.orTimeout(ANSWER_SECONDS, TimeUnit.SECONDS)
        .whenComplete((bytes, failure) -> {
          var problem = failure == null ? "" : String.valueOf(failure.getMessage());
          tell(wanted.by(), Subject.OUTPUT, new Piece(wanted.request(), bytes, problem));
        });
  }

  private void tell(String master, Subject subject, Object value) {
    try {
      links.say(master, subject, RunJson.bytes(value));
    } catch (IOException impossible) {
      throw new UncheckedIOException(impossible);
    }
  }

  private void told(Piece piece) {
    var answer = awaited.get(piece.request());
    if (answer != null && piece.problem().isEmpty()) {
      answer.complete(piece.bytes());
    } else if (answer != null) {
      answer.completeExceptionally(new IllegalArgumentException(piece.problem()));
    }
  }

  @Override
  public CompletionStage<Answer> pause(boolean on, String reason) {
    return who.here() ? answers.pause(on, reason) : elsewhere();
  }

  @Override
  public CompletionStage<Answer> reload(
      List<String> arguments, Map<String, String> settings, String reason) {
    return who.here() ? answers.reload(arguments, settings, reason) : elsewhere();
  }

  @Override
  public CompletionStage<Answer> rest(NodeId node, boolean on, String reason) {
    return who.here() ? answers.rest(node, on, reason) : elsewhere();
  }

  @Override
  public CompletionStage<Answer> resize(int workers, int spares, String reason) {
    if (settings == null) { // Each of the masters would have to keep the size.
      return CompletableFuture.completedFuture(
          new Answer(false, "a run of several masters keeps its size; stop it, then resume it"));
    }
    return answers
        .resize(workers, spares, reason)
        .thenApply(
            answer -> answer.accepted() ? settings.resized(answer, workers, spares) : answer);
  }

  @Override
  public CompletionStage<Answer> rotateToken(String reason) {
    return replaceTokens(true, reason);
  }

  @Override
  public CompletionStage<Answer> withdrawToken(String reason) {
    return replaceTokens(false, reason);
  }

  /**
   * Among several masters, the leader writes the new tokens into the log, which all masters read.
   */
  private CompletionStage<Answer> replaceTokens(boolean rotate, String reason) {
    if (settings != null) {
      return CompletableFuture.completedFuture(settings.replaceTokens(rotate, reason));
    }
    List<Token> next = rotate ? List.of(tokens.another()) : List.of();
    var to = who.leader();
    if (to.isEmpty()) {
      return CompletableFuture.completedFuture(
          new Answer(
              false, "there is no leader at the moment, so the tokens are unchanged; try again"));
    }
    LOG.info("other tokens for hosts that join: tokens={} reason={}", next.size(), reason);
    return tokens.replace(
        next,
        wanted -> {
          if (who.here()) {
            tokens.decide(wanted);
          } else {
            links.say(to, Subject.TOKENS, wanted);
          }
        });
  }

  private CompletionStage<Answer> elsewhere() {
    return CompletableFuture.completedFuture(
        new Answer(false, "this master is not the leader; ask the leader: " + who.leader()));
  }

  @Override
  public CompletionStage<Answer> checkpoint(String reason) {
    if (who.here()) {
      return answers.checkpoint(reason);
    }
    var to = who.leader();
    links.say(to, Subject.CHECKPOINT, bytes(reason));
    return CompletableFuture.completedFuture(
        new Answer(
            !to.isEmpty(),
            to.isEmpty() ? "there is no leader at the moment" : "passed on to master " + to));
  }
}
