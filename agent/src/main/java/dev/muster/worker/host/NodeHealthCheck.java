package dev.muster.worker.host;

import dev.muster.protocol.NodeId;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.worker.agent.AgentAction;
import dev.muster.worker.agent.AgentEvent;
import java.io.IOException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;

/**
 * Whether this host is fit to train: it multiplies matrices, and adds numbers up with another one
 * over the network that their ranks use.
 */
final class NodeHealthCheck {
  private static final long WITHIN_MS = 3_000; // then it is called slow

  private NodeHealthCheck() {}

  /** Adds numbers up with a peer. */
  @FunctionalInterface
  interface Exchange {
    /** How long it takes, in ns. */
    long with(ToAgent.Peer peer) throws IOException;
  }

  /** Returns at once; the answer is posted after some tenths of a second, or some seconds. */
  static void begin(
      NodeId node, AgentAction.TryNode order, Exchange exchange, Consumer<AgentEvent> sink) {
    Thread.ofPlatform()
        .daemon()
        .name("trial-" + order.trial())
        .start(() -> sink.accept(new AgentEvent.NodeTried(run(node, order, exchange))));
  }

  private static ToMaster.NodeTried run(NodeId node, AgentAction.TryNode order, Exchange exchange) {
    var work = new MatrixProducts().run();
    var took = new CompletableFuture<Long>();
    var calls =
        Thread.ofVirtual()
            .name("trial-exchange-" + order.trial())
            .start(() -> exchange(order.partner(), exchange, took));
    long exchangeNs = 0;
    String problem = "";
    try {
      exchangeNs = took.get(WITHIN_MS, TimeUnit.MILLISECONDS);
    } catch (ExecutionException e) {
      problem = String.valueOf(e.getCause().getMessage());
    } catch (TimeoutException e) { // they reach each other, and one may only be busy
      exchangeNs = TimeUnit.MILLISECONDS.toNanos(WITHIN_MS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      problem = "interrupted";
    }
    calls.interrupt();
    return new ToMaster.NodeTried(
        node, order.trial(), work.ns(), work.right(), exchangeNs, problem);
  }

  private static void exchange(
      ToAgent.Peer partner, Exchange exchange, CompletableFuture<Long> took) {
    try {
      took.complete(exchange.with(partner));
    } catch (IOException | RuntimeException e) {
      took.completeExceptionally(e);
    }
  }
}
