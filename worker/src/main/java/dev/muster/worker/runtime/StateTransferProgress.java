package dev.muster.worker.runtime;

import dev.muster.protocol.local.ControlPage;
import dev.muster.state.storage.MovedBytes;
import java.util.concurrent.TimeUnit;

/**
 * Tracks the step thread's saves and restores of a state. Such a transfer takes long if the state
 * is large or the storage slow, and is no hang, so a second thread shows progress meanwhile. As in
 * Python (watch.py), a transfer that moves no further byte is given as long as PyTorch would wait
 * for it.
 */
final class StateTransferProgress {
  private static final long STALL_NS_MAX = TimeUnit.MINUTES.toNanos(30);

  private volatile Move current; // null: none is under way

  /** One transfer of state, which is under way until it is closed. */
  final class Move implements AutoCloseable {
    private long movedNs; // when its bytes last grew
    private long bytes = MovedBytes.total();

    private Move(long beganNs) {
      this.movedNs = beganNs;
    }

    @Override
    public void close() {
      current = null;
    }
  }

  /** Called by the step thread. */
  Move begin(long nowNs) {
    current = new Move(nowNs);
    return current;
  }

  /**
   * Called by the second thread. When both threads count a sign of progress at once, one may be
   * lost: readers look for any change, and more signs follow.
   */
  void look(ControlPage page, long nowNs) {
    var move = current;
    if (move == null) {
      return;
    }
    long bytes = MovedBytes.total();
    move.movedNs = bytes == move.bytes ? move.movedNs : nowNs;
    move.bytes = bytes;
    if (nowNs - move.movedNs < STALL_NS_MAX) {
      page.progressed();
    }
  }
}
