package dev.muster.trainer.text;

import java.util.zip.CRC32C;

/**
 * By what a text is known again: its length, and a checksum of blocks at equal distances, so that a
 * text of any size is known in milliseconds. An edit between the blocks that keeps the length goes
 * unseen.
 */
record TextFingerprint(long bytes, int sum) {
  private static final int BLOCKS = 64;
  private static final int BLOCK_BYTES = 4096;

  /** Returns the fingerprint of the first {@code bytes} of a text, ignoring later appends. */
  static TextFingerprint of(Text text, long bytes) {
    var sum = new CRC32C();
    var block = new byte[(int) Math.min(BLOCK_BYTES, bytes)];
    for (int i = 0; i < BLOCKS && block.length > 0; i++) {
      long last = bytes - block.length;
      text.read(last / (BLOCKS - 1) * i + last % (BLOCKS - 1) * i / (BLOCKS - 1), block);
      sum.update(block);
    }
    return new TextFingerprint(bytes, (int) sum.getValue());
  }

  /**
   * Reads what {@link #toString} writes.
   *
   * @throws IllegalArgumentException it is something else
   */
  static TextFingerprint parse(String text) {
    String[] words = text.split("-", -1);
    if (words.length != 2) {
      throw new IllegalArgumentException("no mark of a text: " + text);
    }
    return new TextFingerprint(Long.parseLong(words[0]), Integer.parseUnsignedInt(words[1], 16));
  }

  @Override
  public String toString() {
    return bytes + "-" + Integer.toHexString(sum);
  }
}
