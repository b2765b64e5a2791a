package dev.muster.master.jmx;

import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.run.RunJson;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Function;

/**
 * Checks an operator's order before the master sees it: what it is for repeated, a reason given,
 * the generation current.
 */
final class JobOperations {
  private static final int ANSWER_SECONDS = 10;

  private final Operator operator;
  private final AtomicLong operations = new AtomicLong();
  private volatile long generation; // newest that was published

  JobOperations(Operator operator) {
    this.operator = operator;
  }

  void published(long newest) {
    generation = newest;
  }

  OperationResult stop(JobSnapshot seen, String confirm, long expectedGeneration) {
    long id = operations.incrementAndGet();
    long generation = seen.progress().generation();
    if (!seen.job().equals(confirm)) {
      return refused(id, generation, "not confirmed: type the job's name, confirm=" + seen.job());
    }
    if (expectedGeneration != generation) {
      return refused(
          id,
          generation,
          "stale view: expectedGeneration="
              + expectedGeneration
              + " actualGeneration="
              + generation
              + "; refresh and try again");
    }
    operator.stop(seen.job(), generation, "stop was asked for by operation " + id + " over JMX");
    return new OperationResult(true, id, generation, "stopping " + seen.job());
  }

  /** Harmless, so it needs no confirmation. */
  OperationResult checkpoint(JobSnapshot seen) {
    return asked(id -> operator.checkpoint("asked for by operation " + id + " over JMX"));
  }

  OperationResult checkpoint(JobSnapshot seen, String reason) {
    return confirmed(seen.job(), seen.job(), reason, why -> operator.checkpoint(why));
  }

  OperationResult pause(JobSnapshot seen, boolean on, String reason, String confirm) {
    return confirmed(seen.job(), confirm, reason, why -> operator.pause(on, why));
  }

  OperationResult resize(JobSnapshot seen, int workers, int spares, String reason, String confirm) {
    return confirmed(seen.job(), confirm, reason, why -> operator.resize(workers, spares, why));
  }

  OperationResult reload(
      JobSnapshot seen, String arguments, String settings, String reason, String confirm) {
    return confirmed(seen.job(), confirm, reason, why -> reload(arguments, settings, why));
  }

  private CompletionStage<Operator.Answer> reload(String arguments, String settings, String why) {
    String problem;
    try {
      var json =
          "{\"arguments\": %s, \"settings\": %s}"
              .formatted(or(arguments, "null"), or(settings, "{}"));
      var wanted = RunJson.value(json.getBytes(StandardCharsets.UTF_8), Reload.class);
      var changed = Objects.requireNonNullElse(wanted.settings(), Map.<String, String>of());
      problem = Operator.malformedReload(wanted.arguments(), changed).orElse(null);
      if (problem == null) {
        return operator.reload(wanted.arguments(), changed, why);
      }
    } catch (IOException notJson) {
      problem = "write arguments as [\"--lr\", \"0.01\"], and settings as {\"key\": \"value\"}";
    }
    return CompletableFuture.completedFuture(new Operator.Answer(false, problem));
  }

  private record Reload(List<String> arguments, Map<String, String> settings) {}

  private static String or(String text, String ifBlank) {
    return text == null || text.isBlank() ? ifBlank : text;
  }

  OperationResult drain(String node, String reason, String confirm) {
    return confirmed(
        node,
        confirm,
        reason,
        why -> {
          operator.drain(new NodeId(node), why);
          return done("node " + node + " leaves once its state is saved");
        });
  }

  OperationResult rest(String node, boolean on, String reason, String confirm) {
    return confirmed(node, confirm, reason, why -> operator.rest(new NodeId(node), on, why));
  }

  OperationResult replace(String worker, String reason, String confirm) {
    return confirmed(
        worker,
        confirm,
        reason,
        why -> {
          operator.replace(WorkerId.parse(worker), why);
          return done("worker " + worker + " is killed; another worker takes its rank");
        });
  }

  OperationResult rotateToken(String run, String reason, String confirm) {
    return confirmed(run, confirm, reason, operator::rotateToken);
  }

  OperationResult withdrawToken(String run, String reason, String confirm) {
    return confirmed(run, confirm, reason, operator::withdrawToken);
  }

  private static CompletionStage<Operator.Answer> done(String text) {
    return CompletableFuture.completedFuture(new Operator.Answer(true, text));
  }

  /** Says how it is to be asked for, when it was not. */
  private OperationResult confirmed(
      String name,
      String confirm,
      String reason,
      Function<String, CompletionStage<Operator.Answer>> order) {
    if (!name.equals(confirm)) {
      return refused(
          operations.incrementAndGet(),
          generation,
          "not confirmed: type its name, confirm=" + name);
    }
    if (reason == null || reason.isBlank()) {
      return refused(
          operations.incrementAndGet(), generation, "no reason given: the log needs one");
    }
    return asked(id -> order.apply(reason.strip() + " (operation " + id + " over JMX)"));
  }

  /** Waits for the master's answer, not for what it does then. */
  private OperationResult asked(Function<Long, CompletionStage<Operator.Answer>> order) {
    long id = operations.incrementAndGet();
    try {
      var answer =
          order.apply(id).toCompletableFuture().orTimeout(ANSWER_SECONDS, TimeUnit.SECONDS).join();
      return new OperationResult(answer.accepted(), id, generation, answer.text());
    } catch (CompletionException e) {
      return refused(
          id,
          generation,
          "no answer from the master within "
              + ANSWER_SECONDS
              + " s, the operation may or may not have been applied: "
              + e.getCause());
    }
  }

  /** Only reads, so it needs no confirmation. */
  byte[] output(String worker, boolean errors, long from) {
    return read(worker, id -> operator.output(id, errors, from));
  }

  /** Likewise. */
  String stack(String worker) {
    return new String(read(worker, operator::stack), StandardCharsets.UTF_8);
  }

  private static byte[] read(String worker, Function<WorkerId, CompletionStage<byte[]>> question) {
    try {
      return question
          .apply(WorkerId.parse(worker))
          .toCompletableFuture()
          .orTimeout(ANSWER_SECONDS, TimeUnit.SECONDS)
          .join();
    } catch (CompletionException e) {
      var why =
          e.getCause() instanceof TimeoutException
              ? "the host of the worker does not answer: worker=" + worker
              : e.getCause().getMessage();
      throw new IllegalStateException(why);
    }
  }

  private static OperationResult refused(long id, long generation, String message) {
    return new OperationResult(false, id, generation, message);
  }
}
