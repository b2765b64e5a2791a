package dev.muster.worker.host;

import dev.muster.protocol.NodeId;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.worker.agent.AgentAction;
import dev.muster.worker.agent.AgentEvent;
import java.io.IOException;
import java.net.Socket;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.function.Consumer;

/**
 * Connects to other agents, all at once, and says nothing to them: the kernel of a host answers for
 * an agent that is busy, so who is not reached is cut off, not slow.
 */
final class ConnectivityProbe {
  /** Linux asks again after 1 s and after 3 s: three packets have to be lost. */
  private static final int WITHIN_MS = 3_500;

  private ConnectivityProbe() {}

  /** Returns at once; the answer is posted when the last of them has answered, or did not. */
  static void begin(AgentAction.TryPeers order, Consumer<AgentEvent> sink) {
    Thread.ofVirtual()
        .name("peers-" + order.trial())
        .start(() -> sink.accept(new AgentEvent.PeersTried(order.trial(), run(order.peers()))));
  }

  private static List<ToMaster.Unreached> run(List<ToAgent.Peer> peers) {
    var byProblem = new TreeMap<String, List<NodeId>>();
    try (var threads = Executors.newVirtualThreadPerTaskExecutor()) {
      var tries = peers.stream().map(peer -> threads.submit(connecting(peer))).toList();
      for (int peer = 0; peer < peers.size(); peer++) {
        String problem = problem(tries.get(peer));
        if (!problem.isEmpty()) {
          byProblem.computeIfAbsent(problem, _ -> new ArrayList<>()).add(peers.get(peer).node());
        }
      }
    }
    return byProblem.entrySet().stream()
        .map(e -> new ToMaster.Unreached(e.getKey(), List.copyOf(e.getValue())))
        .toList();
  }

  private static Callable<String> connecting(ToAgent.Peer peer) {
    return () -> {
      try (var socket = new Socket()) {
        socket.connect(Peers.socket(peer), WITHIN_MS);
        return "";
      } catch (IOException e) {
        return String.valueOf(e.getMessage());
      }
    };
  }

  /** Empty: it was reached. */
  private static String problem(Future<String> attempt) {
    try {
      return attempt.get();
    } catch (ExecutionException e) {
      return String.valueOf(e.getCause());
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return "interrupted";
    }
  }
}
