package dev.muster.master.wiring;

import dev.muster.master.job.journal.JobJournal;
import dev.muster.master.job.journal.JournalEntry;
import dev.muster.master.job.journal.JournalSnapshot;
import dev.muster.protocol.frame.MalformedFrameException;
import dev.muster.protocol.wire.RecordSchemas;
import dev.muster.protocol.wire.WireCodec;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;

/**
 * Journal entries in the encoding of the agent link, behind one byte that says what comes: the
 * first entry of each master also has the shapes of all that it writes, so that every later version
 * can read them. One for each journal, which reads before it writes.
 */
final class JobCodec {
  /** Entries of version 0.1, whose shapes are in a resource. */
  static final byte SHAPES_11 = 11;

  /** An entry of the same shapes as the one before. */
  static final byte ENTRY = 12;

  /** Four bytes of length, shapes, and an entry. */
  static final byte SHAPES_AND_ENTRY = 13;

  /**
   * As before, but the entry has its length before it, and the state of a {@link JournalSnapshot}
   * behind.
   */
  static final byte BALANCE = 14;

  private static final int BEFORE_SHAPES = 1 + Integer.BYTES;
  private static final String SHAPES = RecordSchemas.current(JobJournal.registrations()).text();

  private final WireCodec codec = new WireCodec(JobJournal.registrations());
  private WireCodec reads; // entries of the shapes that were read last; null before the first
  private boolean wrote;

  synchronized byte[] encode(Object entry) {
    if (entry instanceof JournalSnapshot balance) {
      return encode(balance);
    }
    var encoded = codec.encode(entry);
    var shapes = wrote ? new byte[0] : SHAPES.getBytes(StandardCharsets.UTF_8);
    var out = ByteBuffer.allocate(1 + (wrote ? 0 : Integer.BYTES + shapes.length) + encoded.length);
    out.put(wrote ? ENTRY : SHAPES_AND_ENTRY);
    if (!wrote) {
      out.putInt(shapes.length).put(shapes);
    }
    wrote = true;
    return out.put(encoded).array();
  }

  /** Always with shapes: the entry that has them before it may be gone. */
  private byte[] encode(JournalSnapshot balance) {
    var shapes = SHAPES.getBytes(StandardCharsets.UTF_8);
    var carried = codec.encode(balance.carried());
    int bytes = BEFORE_SHAPES + shapes.length + Integer.BYTES + carried.length;
    wrote = true;
    return ByteBuffer.allocate(bytes + balance.state().length)
        .put(BALANCE)
        .putInt(shapes.length)
        .put(shapes)
        .putInt(carried.length)
        .put(carried)
        .put(balance.state())
        .array();
  }

  /** Returns whether no entry before this one is needed. */
  static boolean isBalance(byte[] entry) {
    return entry.length > 0 && entry[0] == BALANCE;
  }

  synchronized Object decode(byte[] bytes) {
    try {
      var reader = reads(bytes);
      return bytes[0] == BALANCE
          ? balance(reader, ByteBuffer.wrap(bytes).position(begin(bytes)))
          : reader.decode(Arrays.copyOfRange(bytes, begin(bytes), bytes.length));
    } catch (MalformedFrameException | RuntimeException damaged) {
      throw new IllegalStateException(
          "the journal cannot be read: reason=" + damaged.getMessage() + "; it is damaged",
          damaged);
    } catch (IOException other) {
      throw new IllegalStateException("the journal cannot be read: " + other.getMessage(), other);
    }
  }

  private static JournalSnapshot balance(WireCodec reader, ByteBuffer in)
      throws MalformedFrameException {
    var carried = new byte[in.getInt()];
    in.get(carried);
    var state = new byte[in.remaining()];
    in.get(state);
    return new JournalSnapshot((JournalEntry) reader.decode(carried), state);
  }

  private WireCodec reads(byte[] bytes) throws IOException {
    switch (bytes.length == 0 ? 0 : bytes[0]) {
      case SHAPES_11 -> reads = Version11.CODEC;
      case SHAPES_AND_ENTRY, BALANCE -> {
        var shapes = new String(bytes, BEFORE_SHAPES, shapesBytes(bytes), StandardCharsets.UTF_8);
        reads = shapes.equals(SHAPES) ? codec : reader(shapes);
      }
      case ENTRY -> {
        if (reads == null) {
          throw new IOException("it is damaged: the shapes of its entries are missing");
        }
      }
      default ->
          throw new IOException(
              "expected format=%d to %d actual=%s; it was written by another version, read it with that one"
                  .formatted(SHAPES_11, BALANCE, bytes.length == 0 ? "none" : bytes[0]));
    }
    return reads;
  }

  private static int begin(byte[] bytes) {
    return bytes[0] == SHAPES_AND_ENTRY || bytes[0] == BALANCE
        ? BEFORE_SHAPES + shapesBytes(bytes)
        : 1;
  }

  private static int shapesBytes(byte[] bytes) {
    return ByteBuffer.wrap(bytes).getInt(1);
  }

  private static WireCodec reader(String shapes) {
    return new WireCodec(JobJournal.registrations(), RecordSchemas.parse(shapes));
  }

  /** Made when such a journal is read. */
  private static final class Version11 {
    static final WireCodec CODEC = reader(shapes());

    private static String shapes() {
      try (var in = JobCodec.class.getResourceAsStream("journal-11.shapes")) {
        return new String(in.readAllBytes(), StandardCharsets.UTF_8);
      } catch (IOException e) {
        throw new UncheckedIOException(e);
      }
    }
  }
}
