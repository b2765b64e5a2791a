package dev.muster.raft;

import io.microraft.MembershipChangeMode;
import io.microraft.RaftEndpoint;
import io.microraft.model.RaftModelFactory;
import io.microraft.model.groupop.UpdateRaftGroupMembersOp;
import io.microraft.model.impl.DefaultRaftModelFactory;
import io.microraft.model.log.LogEntry;
import io.microraft.model.log.RaftGroupMembersView;
import io.microraft.model.log.SnapshotChunk;
import io.microraft.model.message.AppendEntriesFailureResponse;
import io.microraft.model.message.AppendEntriesRequest;
import io.microraft.model.message.AppendEntriesSuccessResponse;
import io.microraft.model.message.InstallSnapshotRequest;
import io.microraft.model.message.InstallSnapshotResponse;
import io.microraft.model.message.PreVoteRequest;
import io.microraft.model.message.PreVoteResponse;
import io.microraft.model.message.RaftMessage;
import io.microraft.model.message.TriggerLeaderElectionRequest;
import io.microraft.model.message.VoteRequest;
import io.microraft.model.message.VoteResponse;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;

/** MicroRaft's messages and records as bytes, big-endian; what is on disk stays readable. */
final class RaftCodec {
  static final RaftModelFactory MODELS = new DefaultRaftModelFactory();

  private static final byte OPERATION = 0;
  private static final byte MEMBERS = 1;

  /** Writes a value. */
  interface Writer {
    void to(DataOutputStream out) throws IOException;
  }

  /** Reads one. */
  interface Reader<T> {
    T from(DataInputStream in) throws IOException;
  }

  private RaftCodec() {}

  static byte[] bytes(Writer writer) {
    var bytes = new ByteArrayOutputStream();
    try {
      writer.to(new DataOutputStream(bytes));
    } catch (IOException e) {
      throw new UncheckedIOException(e); // of memory
    }
    return bytes.toByteArray();
  }

  /**
   * Reads what {@link #bytes} wrote.
   *
   * @throws IOException something else
   */
  static <T> T read(byte[] bytes, Reader<T> reader) throws IOException {
    try {
      return reader.from(new DataInputStream(new ByteArrayInputStream(bytes)));
    } catch (RuntimeException e) {
      throw new IOException("not of this log: bytes=" + bytes.length, e);
    }
  }

  // ---- records

  static void entry(DataOutputStream out, LogEntry entry) throws IOException {
    out.writeLong(entry.getIndex());
    out.writeInt(entry.getTerm());
    operation(out, entry.getOperation());
  }

  static LogEntry entry(DataInputStream in) throws IOException {
    return MODELS
        .createLogEntryBuilder()
        .setIndex(in.readLong())
        .setTerm(in.readInt())
        .setOperation(operation(in))
        .build();
  }

  private static void operation(DataOutputStream out, Object operation) throws IOException {
    if (operation instanceof UpdateRaftGroupMembersOp change) {
      out.writeByte(MEMBERS);
      masters(out, change.getMembers());
      masters(out, change.getVotingMembers());
      master(out, change.getEndpoint());
      out.writeUTF(change.getMode().name());
    } else {
      out.writeByte(OPERATION);
      array(out, (byte[]) operation);
    }
  }

  private static Object operation(DataInputStream in) throws IOException {
    return in.readByte() == OPERATION
        ? array(in)
        : MODELS
            .createUpdateRaftGroupMembersOpBuilder()
            .setMembers(masters(in))
            .setVotingMembers(masters(in))
            .setEndpoint(master(in))
            .setMode(MembershipChangeMode.valueOf(in.readUTF()))
            .build();
  }

  static void chunk(DataOutputStream out, SnapshotChunk chunk) throws IOException {
    out.writeLong(chunk.getIndex());
    out.writeInt(chunk.getTerm());
    array(out, (byte[]) chunk.getOperation());
    out.writeInt(chunk.getSnapshotChunkIndex());
    out.writeInt(chunk.getSnapshotChunkCount());
    view(out, chunk.getGroupMembersView());
  }

  static SnapshotChunk chunk(DataInputStream in) throws IOException {
    return MODELS
        .createSnapshotChunkBuilder()
        .setIndex(in.readLong())
        .setTerm(in.readInt())
        .setOperation(array(in))
        .setSnapshotChunkIndex(in.readInt())
        .setSnapshotChunkCount(in.readInt())
        .setGroupMembersView(view(in))
        .build();
  }

  static void view(DataOutputStream out, RaftGroupMembersView view) throws IOException {
    out.writeLong(view.getLogIndex());
    masters(out, view.getMembers());
    masters(out, view.getVotingMembers());
  }

  static RaftGroupMembersView view(DataInputStream in) throws IOException {
    return MODELS
        .createRaftGroupMembersViewBuilder()
        .setLogIndex(in.readLong())
        .setMembers(masters(in))
        .setVotingMembers(masters(in))
        .build();
  }

  static void masters(DataOutputStream out, Collection<? extends RaftEndpoint> all)
      throws IOException {
    out.writeInt(all.size());
    for (var each : all) {
      master(out, each);
    }
  }

  static List<RaftEndpoint> masters(DataInputStream in) throws IOException {
    var all = new ArrayList<RaftEndpoint>();
    for (int left = in.readInt(); left > 0; left--) {
      all.add(master(in));
    }
    return all;
  }

  /** Null is kept. */
  static void master(DataOutputStream out, RaftEndpoint master) throws IOException {
    out.writeUTF(master == null ? "" : ((Master) master).getId());
  }

  static Master master(DataInputStream in) throws IOException {
    var id = in.readUTF();
    return id.isEmpty() ? null : Master.parse(id);
  }

  static void array(DataOutputStream out, byte[] bytes) throws IOException {
    out.writeInt(bytes.length);
    out.write(bytes);
  }

  static byte[] array(DataInputStream in) throws IOException {
    int length = in.readInt();
    var bytes = in.readNBytes(length);
    if (bytes.length != length) {
      throw new IOException("cut: expectedBytes=" + length + " actual=" + bytes.length);
    }
    return bytes;
  }

  // ---- messages: a kind, who speaks, its term, and what is said

  static void message(DataOutputStream out, RaftMessage message) throws IOException {
    out.writeByte(kind(message));
    out.writeUTF((String) message.getGroupId());
    master(out, message.getSender());
    out.writeInt(message.getTerm());
    switch (message) {
      case AppendEntriesRequest m -> {
        out.writeInt(m.getPreviousLogTerm());
        out.writeLong(m.getPreviousLogIndex());
        out.writeLong(m.getCommitIndex());
        out.writeInt(m.getLogEntries().size());
        for (var entry : m.getLogEntries()) {
          entry(out, entry);
        }
        numbers(out, m.getQuerySequenceNumber(), m.getFlowControlSequenceNumber());
      }
      case AppendEntriesSuccessResponse m -> {
        out.writeLong(m.getLastLogIndex());
        numbers(out, m.getQuerySequenceNumber(), m.getFlowControlSequenceNumber());
      }
      case AppendEntriesFailureResponse m -> {
        out.writeLong(m.getExpectedNextIndex());
        numbers(out, m.getQuerySequenceNumber(), m.getFlowControlSequenceNumber());
      }
      case InstallSnapshotRequest m -> snapshot(out, m);
      case InstallSnapshotResponse m -> {
        out.writeLong(m.getSnapshotIndex());
        out.writeInt(m.getRequestedSnapshotChunkIndex());
        numbers(out, m.getQuerySequenceNumber(), m.getFlowControlSequenceNumber());
      }
      case PreVoteRequest m -> last(out, m.getLastLogTerm(), m.getLastLogIndex());
      case PreVoteResponse m -> out.writeBoolean(m.isGranted());
      case VoteRequest m -> {
        last(out, m.getLastLogTerm(), m.getLastLogIndex());
        out.writeBoolean(m.isSticky());
      }
      case VoteResponse m -> out.writeBoolean(m.isGranted());
      case TriggerLeaderElectionRequest m -> last(out, m.getLastLogTerm(), m.getLastLogIndex());
      default -> throw new IOException("unknown message: " + message);
    }
  }

  private static int kind(RaftMessage message) {
    return switch (message) {
      case AppendEntriesRequest _ -> 1;
      case AppendEntriesSuccessResponse _ -> 2;
      case AppendEntriesFailureResponse _ -> 3;
      case InstallSnapshotRequest _ -> 4;
      case InstallSnapshotResponse _ -> 5;
      case PreVoteRequest _ -> 6;
      case PreVoteResponse _ -> 7;
      case VoteRequest _ -> 8;
      case VoteResponse _ -> 9;
      default -> 10;
    };
  }

  private static void numbers(DataOutputStream out, long query, long flow) throws IOException {
    out.writeLong(query);
    out.writeLong(flow);
  }

  private static void last(DataOutputStream out, int term, long index) throws IOException {
    out.writeInt(term);
    out.writeLong(index);
  }

  private static void snapshot(DataOutputStream out, InstallSnapshotRequest m) throws IOException {
    out.writeBoolean(m.isSenderLeader());
    last(out, m.getSnapshotTerm(), m.getSnapshotIndex());
    out.writeInt(m.getTotalSnapshotChunkCount());
    out.writeBoolean(m.getSnapshotChunk() != null);
    if (m.getSnapshotChunk() != null) {
      chunk(out, m.getSnapshotChunk());
    }
    masters(out, m.getSnapshottedMembers());
    view(out, m.getGroupMembersView());
    numbers(out, m.getQuerySequenceNumber(), m.getFlowControlSequenceNumber());
  }

  static RaftMessage readMessage(DataInputStream in) throws IOException {
    int kind = in.readByte();
    var group = in.readUTF();
    var from = master(in);
    int term = in.readInt();
    return switch (kind) {
      case 1 ->
          MODELS
              .createAppendEntriesRequestBuilder()
              .setGroupId(group)
              .setSender(from)
              .setTerm(term)
              .setPreviousLogTerm(in.readInt())
              .setPreviousLogIndex(in.readLong())
              .setCommitIndex(in.readLong())
              .setLogEntries(entries(in))
              .setQuerySequenceNumber(in.readLong())
              .setFlowControlSequenceNumber(in.readLong())
              .build();
      case 2 ->
          MODELS
              .createAppendEntriesSuccessResponseBuilder()
              .setGroupId(group)
              .setSender(from)
              .setTerm(term)
              .setLastLogIndex(in.readLong())
              .setQuerySequenceNumber(in.readLong())
              .setFlowControlSequenceNumber(in.readLong())
              .build();
      case 3 ->
          MODELS
              .createAppendEntriesFailureResponseBuilder()
              .setGroupId(group)
              .setSender(from)
              .setTerm(term)
              .setExpectedNextIndex(in.readLong())
              .setQuerySequenceNumber(in.readLong())
              .setFlowControlSequenceNumber(in.readLong())
              .build();
      case 4 ->
          MODELS
              .createInstallSnapshotRequestBuilder()
              .setGroupId(group)
              .setSender(from)
              .setTerm(term)
              .setSenderLeader(in.readBoolean())
              .setSnapshotTerm(in.readInt())
              .setSnapshotIndex(in.readLong())
              .setTotalSnapshotChunkCount(in.readInt())
              .setSnapshotChunk(in.readBoolean() ? chunk(in) : null)
              .setSnapshottedMembers(masters(in))
              .setGroupMembersView(view(in))
              .setQuerySequenceNumber(in.readLong())
              .setFlowControlSequenceNumber(in.readLong())
              .build();
      case 5 ->
          MODELS
              .createInstallSnapshotResponseBuilder()
              .setGroupId(group)
              .setSender(from)
              .setTerm(term)
              .setSnapshotIndex(in.readLong())
              .setRequestedSnapshotChunkIndex(in.readInt())
              .setQuerySequenceNumber(in.readLong())
              .setFlowControlSequenceNumber(in.readLong())
              .build();
      case 6 ->
          MODELS
              .createPreVoteRequestBuilder()
              .setGroupId(group)
              .setSender(from)
              .setTerm(term)
              .setLastLogTerm(in.readInt())
              .setLastLogIndex(in.readLong())
              .build();
      case 7 ->
          MODELS
              .createPreVoteResponseBuilder()
              .setGroupId(group)
              .setSender(from)
              .setTerm(term)
              .setGranted(in.readBoolean())
              .build();
      case 8 ->
          MODELS
              .createVoteRequestBuilder()
              .setGroupId(group)
              .setSender(from)
              .setTerm(term)
              .setLastLogTerm(in.readInt())
              .setLastLogIndex(in.readLong())
              .setSticky(in.readBoolean())
              .build();
      case 9 ->
          MODELS
              .createVoteResponseBuilder()
              .setGroupId(group)
              .setSender(from)
              .setTerm(term)
              .setGranted(in.readBoolean())
              .build();
      case 10 ->
          MODELS
              .createTriggerLeaderElectionRequestBuilder()
              .setGroupId(group)
              .setSender(from)
              .setTerm(term)
              .setLastLogTerm(in.readInt())
              .setLastLogIndex(in.readLong())
              .build();
      default -> throw new IOException("unknown message: kind=" + kind);
    };
  }

  private static List<LogEntry> entries(DataInputStream in) throws IOException {
    var entries = new ArrayList<LogEntry>();
    for (int left = in.readInt(); left > 0; left--) {
      entries.add(entry(in));
    }
    return entries;
  }
}
