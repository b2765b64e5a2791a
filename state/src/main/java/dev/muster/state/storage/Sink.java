package dev.muster.state.storage;

import java.lang.foreign.MemorySegment;
import java.util.function.Consumer;

/**
 * Receives the bytes of a box, in any order. They are addressed as in the box's row-major memory,
 * which may belong to another process.
 */
public interface Sink {
  /** Takes bytes that follow each other, both in a block and in the box. */
  interface Writer {
    /** The block may be reused when this returns. */
    void write(MemorySegment block, long blockOffset, long boxOffset, long bytes);
  }

  /**
   * Takes the bytes of one block, which is a MiB at most. Bytes that are given to a later call
   * replace those of a call that has returned.
   */
  void take(Consumer<Writer> block);

  /** Returns whether only the calling thread may write to this sink. */
  boolean isConfined();

  /** Returns the sink of a smaller box, whose memory begins at this offset. */
  default Sink from(long offset) {
    return new Shifted(this, offset);
  }

  /** Returns the sink that fills this memory. */
  static Sink of(MemorySegment memory) {
    return new InMemory(memory);
  }

  /** Memory of this process. */
  record InMemory(MemorySegment memory) implements Sink {
    @Override
    public void take(Consumer<Writer> block) {
      block.accept(
          (source, from, to, bytes) -> MemorySegment.copy(source, from, memory, to, bytes));
    }

    @Override
    public boolean isConfined() {
      return TransferPools.isConfined(memory);
    }
  }

  /** The part of another sink from an offset on. */
  record Shifted(Sink whole, long offset) implements Sink {
    @Override
    public void take(Consumer<Writer> block) {
      whole.take(writer ->
          block.accept(
              (source, from, to, bytes) -> writer.write(source, from, offset + to, bytes)));
    }

    @Override
    public boolean isConfined() {
      return whole.isConfined();
    }
  }
}
