package dev.muster.storage.s3;

import dev.muster.state.storage.MovedBytes;
import java.io.InputStream;
import java.io.InterruptedIOException;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.Iterator;
import java.util.List;

/** The body of a request, read straight from slices of memory. One thread. */
final class SlicesInput extends InputStream {
  private final Iterator<MemorySegment> slices;
  private MemorySegment slice = MemorySegment.NULL;
  private long offset;

  SlicesInput(List<MemorySegment> slices) {
    this.slices = slices.iterator();
  }

  @Override
  public int read() throws InterruptedIOException {
    var one = new byte[1];
    return read(one, 0, 1) < 0 ? -1 : Byte.toUnsignedInt(one[0]);
  }

  @Override
  public int read(byte[] to, int at, int most) throws InterruptedIOException {
    if (Thread.currentThread().isInterrupted()) { // a socket does not notice
      throw new InterruptedIOException("interrupted during an upload");
    }
    int done = 0;
    while (done < most && hasMore()) {
      int n = (int) Math.min(most - done, slice.byteSize() - offset);
      MemorySegment.copy(slice, ValueLayout.JAVA_BYTE, offset, to, at + done, n);
      offset += n;
      done += n;
    }
    MovedBytes.add(done);
    return done == 0 && most > 0 ? -1 : done;
  }

  private boolean hasMore() {
    while (offset == slice.byteSize() && slices.hasNext()) {
      slice = slices.next();
      offset = 0;
    }
    return offset < slice.byteSize();
  }
}
