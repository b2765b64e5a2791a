package dev.muster.worker.host;

import dev.muster.protocol.NodeId;
import dev.muster.protocol.PeerId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.worker.actor.Transport;
import dev.muster.worker.link.AgentLinkHandler;
import dev.muster.worker.process.Stacks;
import java.io.IOException;
import java.net.InetAddress;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.function.Supplier;
import java.util.function.ToLongFunction;

/**
 * Serves the output and the stacks of this host's workers to users on other hosts. Requests come
 * over the agent's link; all other messages pass on to the agent.
 */
final class WorkerOutputServer implements AgentLinkHandler {
  private static final int PIECE_BYTES = 64 << 10;

  private final NodeId node;
  private final Path logs;
  private final ToLongFunction<WorkerId> pids;
  private final Supplier<? extends Transport> master;
  private final AgentLinkHandler agent;

  /**
   * Creates a server in front of the agent's link handler.
   *
   * @param logs the folder that holds each worker's log folder
   * @param pids gives a worker's process id, or 0 if it is not running
   * @param master where answers go
   */
  WorkerOutputServer(
      NodeId node,
      Path logs,
      ToLongFunction<WorkerId> pids,
      Supplier<? extends Transport> master,
      AgentLinkHandler agent) {
    this.node = node;
    this.logs = logs;
    this.pids = pids;
    this.master = master;
    this.agent = agent;
  }

  @Override
  public void received(ToAgent message) {
    if (message instanceof ToAgent.ReadOutput wanted) {
      Thread.ofVirtual().start(() -> master.get().send(PeerId.MASTER, answer(wanted)));
    } else if (message instanceof ToAgent.ReadStack wanted) {
      Thread.ofVirtual().start(() -> master.get().send(PeerId.MASTER, answer(wanted)));
    } else {
      agent.received(message);
    }
  }

  /** Returns at most one piece of the log. A negative offset counts from the end. */
  ToMaster.OutputRead answer(ToAgent.ReadOutput wanted) {
    var name = wanted.worker().toString().replace('/', '-');
    var file = logs.resolve(name).resolve(wanted.errors() ? "stderr.log" : "stdout.log");
    var none = new byte[0];
    try (var channel = FileChannel.open(file)) {
      var piece = ByteBuffer.allocate(PIECE_BYTES);
      long from = wanted.from() < 0 ? channel.size() + wanted.from() : wanted.from();
      int read = channel.read(piece, Math.max(0, from));
      return new ToMaster.OutputRead(
          node, wanted.request(), Arrays.copyOf(piece.array(), Math.max(0, read)), "");
    } catch (NoSuchFileException unknown) {
      return new ToMaster.OutputRead(
          node, wanted.request(), none, "no log of that worker: worker=" + wanted.worker());
    } catch (IOException unreadable) {
      return new ToMaster.OutputRead(node, wanted.request(), none, unreadable.toString());
    }
  }

  /** Returns as much of the worker's stacks as an answer holds. */
  ToMaster.OutputRead answer(ToAgent.ReadStack wanted) {
    try {
      long pid = pids.applyAsLong(wanted.worker());
      if (pid == 0) {
        throw new IOException("no process of its own runs as worker " + wanted.worker());
      }
      var stack = Stacks.of(pid).getBytes(StandardCharsets.UTF_8);
      return new ToMaster.OutputRead(
          node, wanted.request(), Arrays.copyOf(stack, Math.min(stack.length, PIECE_BYTES)), "");
    } catch (IOException | RuntimeException unknown) {
      var problem = "no stack of worker %s: %s".formatted(wanted.worker(), unknown.getMessage());
      return new ToMaster.OutputRead(node, wanted.request(), new byte[0], problem);
    }
  }

  @Override
  public void round(long round) {
    agent.round(round);
  }

  @Override
  public void up(InetAddress master) {
    agent.up(master);
  }

  @Override
  public void refused(String reason) {
    agent.refused(reason);
  }

  @Override
  public void down(String reason) {
    agent.down(reason);
  }
}
