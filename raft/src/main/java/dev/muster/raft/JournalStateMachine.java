package dev.muster.raft;

import io.microraft.model.log.SnapshotChunk;
import io.microraft.persistence.RestoredRaftState;
import io.microraft.statemachine.StateMachine;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;

/**
 * The state on which the members agree: the newest leader's number, the journal's entries since its
 * last state snapshot, and one note. A late entry of an older leader is ignored by all members. Not
 * thread-safe.
 */
final class JournalStateMachine implements StateMachine {
  /** The effect of an entry. The log stores the ordinals of these constants. */
  enum Kind {
    /** The entry is appended to the journal. */
    GOES_ON,
    /** The entry replaces all earlier entries of the journal. */
    BEGINS,
    /** The entry replaces the note. */
    NOTE
  }

  /** One entry for the log. */
  record Entry(byte[] bytes, Kind kind) {}

  private static final byte NOTHING = 0;
  private static final byte CLAIM = 1;
  private static final byte APPEND = 2;
  private static final int CHUNK_BYTES = 256 << 10;
  private static final int BEFORE_ENTRY = 1 + Integer.BYTES;

  private final Runnable noted;
  private List<byte[]> kept = new ArrayList<>();
  private byte[] note = {};
  private long leader;

  /**
   * Creates a state without entries.
   *
   * @param noted notified of each new note
   */
  JournalStateMachine(Runnable noted) {
    this.noted = noted;
  }

  /** Returns a no-op query; an answer proves that the caller was still leader after it asked. */
  static byte[] nothing() {
    return new byte[] {NOTHING};
  }

  /** Returns the operation that registers a new leader; its result is the leader's number. */
  static byte[] claim() {
    return new byte[] {CLAIM};
  }

  /** Returns a leader's append operation; its result is whether the entries were accepted. */
  static byte[] append(long leader, List<Entry> entries) {
    int bytes = entries.stream().mapToInt(entry -> BEFORE_ENTRY + entry.bytes().length).sum();
    var out = ByteBuffer.allocate(1 + Long.BYTES + bytes).put(APPEND).putLong(leader);
    for (var entry : entries) {
      out.put((byte) entry.kind().ordinal()).putInt(entry.bytes().length).put(entry.bytes());
    }
    return out.array();
  }

  List<byte[]> kept() {
    return List.copyOf(kept);
  }

  /** Returns the note; empty if there is none yet. */
  byte[] note() {
    return note;
  }

  @Override
  public Object runOperation(long index, Object operation) {
    var in = ByteBuffer.wrap((byte[]) operation);
    return switch (in.get()) {
      case CLAIM -> ++leader;
      case APPEND -> {
        boolean counts = in.getLong() == leader;
        if (counts) {
          take(in);
        }
        yield counts;
      }
      default -> 0L;
    };
  }

  private void take(ByteBuffer in) {
    while (in.hasRemaining()) {
      var kind = Kind.values()[in.get()];
      var entry = new byte[in.getInt()];
      in.get(entry);
      if (kind == Kind.NOTE) {
        note = entry;
        noted.run();
        continue;
      }
      if (kind == Kind.BEGINS) {
        kept = new ArrayList<>();
      }
      kept.add(entry);
    }
  }

  /** Every member makes the same chunks, since a follower may get them from several members. */
  @Override
  public void takeSnapshot(long index, Consumer<Object> chunks) {
    var piece = new ArrayList<Entry>();
    if (note.length > 0) {
      piece.add(new Entry(note, Kind.NOTE));
    }
    int bytes = 0;
    for (var entry : kept) {
      piece.add(new Entry(entry, Kind.GOES_ON));
      bytes += entry.length;
      if (bytes >= CHUNK_BYTES) {
        chunks.accept(append(leader, piece));
        piece.clear();
        bytes = 0;
      }
    }
    chunks.accept(append(leader, piece));
  }

  @Override
  public void installSnapshot(long index, List<Object> chunks) {
    kept = new ArrayList<>();
    for (var chunk : chunks) {
      var in = ByteBuffer.wrap((byte[]) chunk);
      in.get();
      leader = in.getLong();
      take(in);
    }
  }

  /** Applies all that a member has stored. */
  void restore(RestoredRaftState stored) {
    var snapshot = stored.getSnapshotEntry();
    if (snapshot != null) {
      var chunks = (List<?>) snapshot.getOperation();
      installSnapshot(
          snapshot.getIndex(),
          chunks.stream().map(each -> ((SnapshotChunk) each).getOperation()).toList());
    }
    for (var entry : stored.getLogEntries()) {
      if (entry.getOperation() instanceof byte[] operation) { // other kinds change the membership
        runOperation(entry.getIndex(), operation);
      }
    }
  }

  @Override
  public Object getNewTermOperation() {
    return nothing();
  }
}
