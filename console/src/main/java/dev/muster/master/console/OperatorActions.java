package dev.muster.master.console;

import dev.muster.master.jmx.Operator;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/** The actions that an operator can take on a run through its dashboard. */
final class OperatorActions {
  private static final int ANSWER_SECONDS = 10;
  private static final long POLL_NS = 200_000_000L;
  private static final String REASON = "requested by an operator";

  private final Console.Published published;
  private final Operator operator;

  OperatorActions(Console.Published published, Operator operator) {
    this.published = published;
    this.operator = operator;
  }

  /**
   * A requested action.
   *
   * @param act {@code stop}, {@code checkpoint}, {@code save} (which also waits for the
   *     checkpoint), {@code pause}, {@code resume}, {@code replace}, {@code drain} or {@code
   *     reload}
   * @param target worker or node, where one is needed
   * @param generation the generation that the operator sees; only {@code replace} checks it
   * @param arguments the new arguments for a reload; null keeps the current ones
   * @param settings the settings that a reload changes; null for none
   */
  record Order(
      String act,
      String target,
      long generation,
      List<String> arguments,
      Map<String, String> settings) {}

  /** Whether the action was accepted, and a message for the operator. */
  record Answer(boolean accepted, String message) {}

  Answer act(Order order) {
    var job = published.newest().view().job();
    if ("stop".equals(order.act())) { // also before the master's first report
      operator.stop("", job == null ? 0 : job.generation(), REASON);
      return new Answer(true, "The run stops at its next step.");
    }
    if (job == null) {
      return new Answer(false, "the run has no job yet");
    }
    var target = order.target() == null ? "" : order.target();
    return switch (order.act() == null ? "" : order.act()) {
      case "checkpoint" -> checkpoint();
      case "save" -> save(job.checkpointStep());
      case "pause" -> asked(operator.pause(true, REASON));
      case "resume" -> asked(operator.pause(false, REASON));
      case "replace" -> replace(target, order.generation(), job.generation());
      case "drain" -> drain(target);
      case "reload" -> reload(order);
      default -> new Answer(false, "unknown: act=" + order.act());
    };
  }

  private Answer checkpoint() {
    var answer = asked(operator.checkpoint(REASON));
    var place = published.newest().view().checkpointPlace();
    return answer.accepted() ? new Answer(true, answer.message() + "; place=" + place) : answer;
  }

  /** Only the checkpoint itself shows which step the nodes have agreed on. */
  private Answer save(long before) {
    long untilNs = System.nanoTime() + TimeUnit.SECONDS.toNanos(ANSWER_SECONDS);
    var answer = checkpoint();
    while (answer.accepted() && System.nanoTime() - untilNs < 0) {
      var view = published.newest().view();
      long step = view.job().checkpointStep();
      if (step != before) {
        return new Answer(true, "Step %d is saved in %s.".formatted(step, view.checkpointPlace()));
      }
      LockSupport.parkNanos(POLL_NS);
    }
    return answer;
  }

  private static Answer asked(CompletionStage<Operator.Answer> master) {
    try {
      var answer = master.toCompletableFuture().orTimeout(ANSWER_SECONDS, TimeUnit.SECONDS).join();
      return new Answer(answer.accepted(), answer.text());
    } catch (CompletionException e) {
      return new Answer(
          false,
          "no answer from the master within %d s; the action may or may not have been applied"
              .formatted(ANSWER_SECONDS));
    }
  }

  private Answer replace(String worker, long seen, long generation) {
    var job = published.newest().view().job();
    var rank = job.ranks().stream().filter(each -> each.worker().equals(worker)).findAny();
    if (rank.isEmpty()) {
      return new Answer(false, "no rank runs as worker " + worker + " now; refresh and try again");
    }
    if (seen != generation) {
      return new Answer(
          false,
          "you saw generation %d, it is %d now; refresh and try again".formatted(seen, generation));
    }
    operator.replace(WorkerId.parse(worker), REASON);
    return new Answer(
        true,
        "Rank %d (worker %s) is killed; another worker takes its rank."
            .formatted(rank.get().rank(), worker));
  }

  private Answer reload(Order order) {
    var settings = order.settings() == null ? Map.<String, String>of() : order.settings();
    return Operator.malformedReload(order.arguments(), settings)
        .map(problem -> new Answer(false, problem))
        .orElseGet(() -> asked(operator.reload(order.arguments(), settings, REASON)));
  }

  private Answer drain(String node) {
    if (published.newest().view().nodes().stream().noneMatch(row -> row.node().equals(node))) {
      return new Answer(false, "no such node: " + node);
    }
    operator.drain(new NodeId(node), REASON);
    return new Answer(true, "Node " + node + " leaves once its state is saved.");
  }
}
