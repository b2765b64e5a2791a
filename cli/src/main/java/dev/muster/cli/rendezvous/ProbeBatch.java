package dev.muster.cli.rendezvous;

import dev.muster.cli.rendezvous.Announcement.Phase;
import java.io.IOException;
import java.net.ConnectException;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.SocketChannel;
import java.nio.channels.UnresolvedAddressException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;

/**
 * Asks the {@link NodeProbe}s of several nodes at once, so that a silent one delays no other. It
 * uses only the calling thread: waking one for each node costs more than the probes do.
 */
final class ProbeBatch {
  /** For the connection, and once more for the answer. */
  private static final long TIMEOUT_NS = TimeUnit.MILLISECONDS.toNanos(400);

  private static final int ANSWER_BYTES_MAX = 100;
  private static final int AT_ONCE = 256;

  private ProbeBatch() {}

  /** Returns the answers in the order of the nodes. */
  static List<Probe> ask(List<NodeAddress> nodes) {
    if (nodes.isEmpty()) {
      return List.of();
    }
    var requests = nodes.stream().map(Request::new).toList();
    try (var selector = Selector.open()) {
      var open = new ArrayList<Request>();
      for (var waiting = requests.iterator(); waiting.hasNext() || !open.isEmpty(); ) {
        while (waiting.hasNext() && open.size() < AT_ONCE) {
          open.add(waiting.next());
          open.getLast().advance(selector);
        }
        await(selector, open);
      }
    } catch (IOException outOfDescriptors) {
      requests.forEach(request -> request.fail(Probe.Kind.SILENT));
    }
    return requests.stream().map(request -> request.result).toList();
  }

  /** Takes the time first, so that a pause of this process counts against no node. */
  private static void await(Selector selector, List<Request> open) throws IOException {
    long nowNs = System.nanoTime();
    long leftNs = TIMEOUT_NS;
    for (var request : open) {
      leftNs = Math.min(leftNs, request.result == null ? request.deadlineNs - nowNs : 0);
    }
    selector.select(
        key -> ((Request) key.attachment()).advance(selector),
        TimeUnit.NANOSECONDS.toMillis(Math.max(0, leftNs)) + 1);
    open.removeIf(request -> request.isOver(nowNs));
  }

  private static Probe parse(NodeAddress node, String answer) {
    var words = answer.strip().replace(',', ' ').replace('\n', ' ').split(" ");
    if (words.length < 3 || !words[0].equals(node.instance())) {
      return Probe.failed(Probe.Kind.REFUSED);
    }
    try {
      var found =
          words.length < 5
              ? Bulletin.NONE
              : new Bulletin(Long.parseLong(words[3]), Long.parseLong(words[4]));
      return new Probe(
          Probe.Kind.ANSWERED, Phase.valueOf(words[1]), Boolean.parseBoolean(words[2]), found);
    } catch (IllegalArgumentException unreadable) {
      return Probe.failed(Probe.Kind.STALLED);
    }
  }

  private static final class Request {
    private final NodeAddress node;
    private final ByteBuffer answer = ByteBuffer.allocate(ANSWER_BYTES_MAX);
    private SocketChannel channel;
    private int awaited; // the operation for which the deadline holds
    private long deadlineNs;
    private Probe result; // null until it has ended

    Request(NodeAddress node) {
      this.node = node;
    }

    void advance(Selector selector) {
      try {
        if (channel == null) {
          channel = SocketChannel.open();
          channel.configureBlocking(false);
          channel.connect(new InetSocketAddress(node.host(), node.probePort()));
        }
        int next = channel.finishConnect() ? SelectionKey.OP_READ : SelectionKey.OP_CONNECT;
        if (next != awaited) {
          awaited = next;
          deadlineNs = System.nanoTime() + TIMEOUT_NS;
          channel.register(selector, next, this);
        } else if (next == SelectionKey.OP_READ) {
          read();
        }
      } catch (ConnectException refused) {
        fail(Probe.Kind.REFUSED);
      } catch (IOException | UnresolvedAddressException unreachable) {
        fail(Probe.Kind.SILENT);
      }
    }

    private void read() throws IOException {
      int count;
      do {
        count = channel.read(answer);
      } while (count > 0);
      if (count < 0 || !answer.hasRemaining()) {
        end(parse(node, StandardCharsets.US_ASCII.decode(answer.flip()).toString()));
      }
    }

    boolean isOver(long nowNs) {
      if (result == null && nowNs - deadlineNs >= 0) {
        fail(channel.isConnected() ? Probe.Kind.STALLED : Probe.Kind.SILENT);
      }
      return result != null;
    }

    void fail(Probe.Kind kind) {
      if (result == null) {
        end(Probe.failed(kind));
      }
    }

    private void end(Probe probe) {
      result = probe;
      try (var _ = channel) {
        channel = null;
      } catch (IOException broken) {
        // The result stands.
      }
    }
  }
}
