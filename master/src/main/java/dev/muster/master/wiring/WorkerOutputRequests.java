package dev.muster.master.wiring;

import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.worker.link.LinkHandler;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BiConsumer;
import java.util.function.LongFunction;

/**
 * Asks agents what their workers printed and where they are, for operators. The job's core hears
 * nothing of it; all else that agents say goes on to it. Any thread.
 */
final class WorkerOutputRequests implements LinkHandler {
  private final LinkHandler next;
  private final AtomicLong requests = new AtomicLong();
  private final Map<Long, CompletableFuture<byte[]>> open = new ConcurrentHashMap<>();

  WorkerOutputRequests(LinkHandler next) {
    this.next = next;
  }

  /**
   * Requests a piece of a worker's output. The caller must set a timeout, since an agent that is
   * gone does not answer.
   *
   * @param agents sends a command to a node's agent
   */
  CompletableFuture<byte[]> ask(
      WorkerId worker, boolean errors, long from, BiConsumer<NodeId, ToAgent> agents) {
    return asked(worker, request -> new ToAgent.ReadOutput(request, worker, errors, from), agents);
  }

  /** Where its threads are; likewise. */
  CompletableFuture<byte[]> stack(WorkerId worker, BiConsumer<NodeId, ToAgent> agents) {
    return asked(worker, request -> new ToAgent.ReadStack(request, worker), agents);
  }

  private CompletableFuture<byte[]> asked(
      WorkerId worker, LongFunction<ToAgent> question, BiConsumer<NodeId, ToAgent> agents) {
    long request = requests.incrementAndGet();
    var answer = new CompletableFuture<byte[]>();
    open.put(request, answer);
    answer.whenComplete((_, _) -> open.remove(request));
    agents.accept(worker.node(), question.apply(request));
    return answer;
  }

  @Override
  public void received(NodeId node, ToMaster message) {
    if (message instanceof ToMaster.OutputRead read) {
      told(read.request(), read.bytes(), read.problem());
    } else {
      next.received(node, message);
    }
  }

  private void told(long request, byte[] bytes, String problem) {
    var answer = open.get(request);
    if (answer != null && problem.isEmpty()) {
      answer.complete(bytes);
    } else if (answer != null) {
      answer.completeExceptionally(new IllegalArgumentException(problem));
    }
  }

  @Override
  public void disconnected(NodeId node, String reason) {
    next.disconnected(node, reason);
  }
}
