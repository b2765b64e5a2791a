package dev.muster.worker.runtime;

import dev.muster.protocol.local.ControlPage;
import dev.muster.state.storage.MovedBytes;
import java.util.concurrent.TimeUnit;

/**
 * When the step thread moves a state, into the memory of its host or from where it was saved. That
 * takes as long as the state is large and the storage slow, and is no hang: the thread beside it
 * shows progress meanwhile. As in Python (watch.py), a move without a further byte is given as long
 * as PyTorch would wait for it.
 */
final class StateTransferProgress {
  private static final long MOST_NS = TimeUnit.MINUTES.toNanos(30);

  private volatile Move now; // null: none is under way

  /** One transfer of state, which is under way until it is closed. */
  final class Move implements AutoCloseable {
    private long movedNs; // when its bytes last grew
    private long bytes = MovedBytes.total();

    private Move(long beganNs) {
      this.movedNs = beganNs;
    }

    @Override
    public void close() {
      now = null;
    }
  }

  /** Step thread. */
  Move begin(long nowNs) {
    now = new Move(nowNs);
    return now;
  }

  /**
   * The thread beside it. When both count a sign of progress at once, one may be lost: readers look
   * for any change, and more follow.
   */
  void look(ControlPage page, long nowNs) {
    var move = now;
    if (move == null) {
      return;
    }
    long bytes = MovedBytes.total();
    move.movedNs = bytes == move.bytes ? move.movedNs : nowNs;
    move.bytes = bytes;
    if (nowNs - move.movedNs < MOST_NS) {
      page.progressed();
    }
  }
}
