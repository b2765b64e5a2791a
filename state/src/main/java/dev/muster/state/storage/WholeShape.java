package dev.muster.state.storage;

/**
 * The place of a part within its whole tensor, as text for the metadata of a file: {@code
 * 1000,512@500,0} is a part of 1,000 x 512 elements that begins at row 500.
 *
 * @param shape of the whole tensor
 * @param offset of the part's first element, per dimension
 */
record WholeShape(long[] shape, long[] offset) {
  private static final int DIGITS_MAX = 18;

  /** Returns the shape of a tensor that the file has in full. */
  static WholeShape whole(TensorSpec tensor) {
    return new WholeShape(tensor.lengths(), new long[tensor.shape().size()]);
  }

  /**
   * Parses the text without a regular expression, since a rank waits while its agent parses one
   * text for each tensor.
   *
   * @param part as the file has it
   * @throws DamagedCheckpointException the text is malformed, or the part is outside the tensor
   */
  static WholeShape parse(TensorSpec part, String text) throws DamagedCheckpointException {
    int at = text.indexOf('@');
    int dimensions = part.shape().size();
    if (at >= 0 && dimensions > 0) {
      var whole = new WholeShape(new long[dimensions], new long[dimensions]);
      if (read(text, 0, at, whole.shape)
          && read(text, at + 1, text.length(), whole.offset)
          && whole.holds(part)) {
        return whole;
      }
    }
    throw new DamagedCheckpointException(
        "not a part of a tensor: expected=SHAPE@OFFSET around it, tensor="
            + part
            + " actual="
            + text);
  }

  /** Whether the range has exactly as many numbers as the array, with commas between them. */
  private static boolean read(String text, int from, int to, long[] numbers) {
    int index = 0;
    int digits = 0;
    for (int at = from; at < to; at++) {
      char next = text.charAt(at);
      if (next >= '0' && next <= '9' && digits < DIGITS_MAX) {
        numbers[index] = 10 * numbers[index] + (next - '0');
        digits++;
      } else if (next == ',' && digits > 0 && index + 1 < numbers.length) {
        index++;
        digits = 0;
      } else {
        return false;
      }
    }
    return digits > 0 && index + 1 == numbers.length;
  }

  private boolean holds(TensorSpec part) {
    for (int d = 0; d < shape.length; d++) {
      if (part.shape().get(d) > shape[d] - offset[d]) {
        return false;
      }
    }
    return true;
  }

  /** Returns {@code [from, to)} per dimension. */
  long[][] bounds(TensorSpec part) {
    long[][] bounds = new long[offset.length][];
    for (int d = 0; d < offset.length; d++) {
      bounds[d] = new long[] {offset[d], offset[d] + part.shape().get(d)};
    }
    return bounds;
  }
}
