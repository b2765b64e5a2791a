package dev.muster.trainer.text;

/**
 * Bytes that windows are cut from, however many there are: in memory, or in a file of which only
 * what is asked for is read. One thread.
 */
public interface Text {
  /** How many there are. */
  long sizeBytes();

  /** Fills {@code into} with the bytes from {@code from} on; all of them must be there. */
  void read(long from, byte[] into);

  /** Returns a text that is held in memory. */
  static Text of(byte[] bytes) {
    return new Text() {
      @Override
      public long sizeBytes() {
        return bytes.length;
      }

      @Override
      public void read(long from, byte[] into) {
        System.arraycopy(bytes, Math.toIntExact(from), into, 0, into.length);
      }
    };
  }

  /** What lies from {@code from} to before {@code to}. */
  default Text part(long from, long to) {
    var whole = this;
    return new Text() {
      @Override
      public long sizeBytes() {
        return to - from;
      }

      @Override
      public void read(long at, byte[] into) {
        whole.read(from + at, into);
      }
    };
  }
}
