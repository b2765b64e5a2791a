package dev.muster.raft;

import io.microraft.model.log.LogEntry;
import io.microraft.model.log.RaftGroupMembersView;
import io.microraft.model.log.SnapshotChunk;
import io.microraft.model.log.SnapshotEntry;
import io.microraft.model.persistence.RaftEndpointPersistentState;
import io.microraft.model.persistence.RaftTermPersistentState;
import io.microraft.persistence.RaftStore;
import io.microraft.persistence.RestoredRaftState;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Stream;

/** Raft's own state: who a member is, its term and vote, its log and the newest snapshot. */
final class LogStore implements RaftStore {
  private static final String OWN = "own";
  private static final String FOUNDERS = "founders";
  private static final String TERM = "term";
  private static final String ENTRIES = "entry/";
  private static final String CHUNKS = "chunk/";

  private final Records records;
  private long newest; // index of the last entry there may be

  LogStore(Records records) {
    this.records = records;
  }

  /** Returns the index of the newest entry in the log or in a snapshot; 0 if there is none. */
  static long newest(MemoryRecords.Disk disk) {
    return Stream.of(disk.last(ENTRIES), disk.last(CHUNKS))
        .filter(name -> !name.isEmpty())
        .mapToLong(LogStore::index)
        .max()
        .orElse(0);
  }

  private static String entry(long index) {
    return ENTRIES + "%019d".formatted(index);
  }

  private static String chunks(long index) {
    return CHUNKS + "%019d/".formatted(index);
  }

  private static long index(String name) {
    return Long.parseLong(name.split("/")[1]);
  }

  @Override
  public void persistAndFlushLocalEndpoint(RaftEndpointPersistentState own) throws IOException {
    records.put(
        OWN,
        RaftCodec.bytes(out -> {
          RaftCodec.master(out, own.getLocalEndpoint());
          out.writeBoolean(own.isVoting());
        }));
    records.flush();
  }

  @Override
  public void persistAndFlushInitialGroupMembers(RaftGroupMembersView members) throws IOException {
    records.put(FOUNDERS, RaftCodec.bytes(out -> RaftCodec.view(out, members)));
    records.flush();
  }

  @Override
  public void persistAndFlushTerm(RaftTermPersistentState term) throws IOException {
    records.put(
        TERM,
        RaftCodec.bytes(out -> {
          out.writeInt(term.getTerm());
          RaftCodec.master(out, term.getVotedFor());
        }));
    records.flush();
  }

  @Override
  public void persistLogEntries(List<LogEntry> entries) throws IOException {
    for (var entry : entries) {
      records.put(entry(entry.getIndex()), RaftCodec.bytes(out -> RaftCodec.entry(out, entry)));
      newest = Math.max(newest, entry.getIndex());
    }
  }

  @Override
  public void persistSnapshotChunk(SnapshotChunk chunk) throws IOException {
    var name = chunks(chunk.getIndex()) + "%06d".formatted(chunk.getSnapshotChunkIndex());
    records.put(name, RaftCodec.bytes(out -> RaftCodec.chunk(out, chunk)));
  }

  @Override
  public void truncateLogEntriesFrom(long first) throws IOException {
    for (long index = first; index <= newest; index++) {
      records.remove(entry(index));
    }
    newest = Math.min(newest, first - 1);
  }

  /** The newest complete snapshot stays, whatever its index. */
  @Override
  public void truncateLogEntriesUntil(long last) throws IOException {
    for (var name : records.below(ENTRIES).keySet()) {
      if (index(name) > last) {
        break;
      }
      records.remove(name);
    }
    long kept = snapshot().map(SnapshotEntry::getIndex).orElse(0L);
    for (var name : records.below(CHUNKS).keySet()) {
      if (index(name) < kept) {
        records.remove(name);
      }
    }
  }

  @Override
  public void deleteSnapshotChunks(long index, int count) throws IOException {
    for (var name : records.below(chunks(index)).keySet()) {
      records.remove(name);
    }
  }

  @Override
  public void flush() throws IOException {
    records.flush();
  }

  /** What a member goes on with; empty: it has never taken part. */
  Optional<RestoredRaftState> restored() throws IOException {
    var own = records.get(OWN);
    var founders = records.get(FOUNDERS);
    if (own == null || founders == null) {
      return Optional.empty();
    }
    var snapshot = snapshot();
    long from = snapshot.map(SnapshotEntry::getIndex).orElse(0L);
    var entries = new ArrayList<LogEntry>();
    for (var record : records.below(ENTRIES).entrySet()) {
      newest = index(record.getKey());
      if (newest > from) {
        entries.add(RaftCodec.read(record.getValue(), RaftCodec::entry));
      }
    }
    return Optional.of(
        new RestoredRaftState(
            own(own, snapshot),
            RaftCodec.read(founders, RaftCodec::view),
            term(),
            snapshot.orElse(null),
            entries));
  }

  /**
   * MicroRaft 0.9 cannot begin with a snapshot that says otherwise of this member than its own
   * record, as after a start in which it became one.
   */
  private static RaftEndpointPersistentState own(byte[] record, Optional<SnapshotEntry> snapshot)
      throws IOException {
    return RaftCodec.read(
        record,
        in -> {
          var self = RaftCodec.master(in);
          boolean voted = in.readBoolean();
          return RaftCodec.MODELS
              .createRaftEndpointPersistentStateBuilder()
              .setLocalEndpoint(self)
              .setVoting(
                  snapshot
                      .map(s -> s.getGroupMembersView().getVotingMembers().contains(self))
                      .orElse(voted))
              .build();
        });
  }

  private RaftTermPersistentState term() throws IOException {
    var record = records.get(TERM);
    var term = RaftCodec.MODELS.createRaftTermPersistentStateBuilder();
    return record == null
        ? term.setTerm(0).setVotedFor(null).build()
        : RaftCodec.read(
            record, in -> term.setTerm(in.readInt()).setVotedFor(RaftCodec.master(in)).build());
  }

  private Optional<SnapshotEntry> snapshot() throws IOException {
    var all = new TreeMap<Long, List<SnapshotChunk>>();
    for (var record : records.below(CHUNKS).entrySet()) {
      all.computeIfAbsent(index(record.getKey()), _ -> new ArrayList<>())
          .add(RaftCodec.read(record.getValue(), RaftCodec::chunk));
    }
    return all.descendingMap().values().stream()
        .filter(chunks -> chunks.size() == chunks.getFirst().getSnapshotChunkCount())
        .findFirst()
        .map(chunks ->
            RaftCodec.MODELS
                .createSnapshotEntryBuilder()
                .setIndex(chunks.getFirst().getIndex())
                .setTerm(chunks.getFirst().getTerm())
                .setSnapshotChunks(chunks)
                .setGroupMembersView(chunks.getFirst().getGroupMembersView())
                .build());
  }
}
