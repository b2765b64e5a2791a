package dev.muster.raft;

import io.microraft.RaftEndpoint;
import io.microraft.model.message.AppendEntriesFailureResponse;
import io.microraft.model.message.AppendEntriesSuccessResponse;
import io.microraft.model.message.InstallSnapshotRequest;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * How a leader finds out where the log of another member ends. MicroRaft goes one entry back for
 * each refusal, a round trip each: minutes, where a member has lost its disk. This goes farther
 * back each time, by refusals that the member would have sent. What it gets twice it leaves out.
 * One thread.
 */
final class LogBacktracking {
  private static final long FASTER = 8;
  private static final long FARTHEST = 1 << 16;

  private final Map<RaftEndpoint, Long> steps = new HashMap<>();

  /** It has taken entries. */
  void found(RaftEndpoint member) {
    steps.remove(member);
  }

  /**
   * Where it has gone back too far, the leader sends a snapshot that the member had long ago, which
   * MicroRaft does not answer: both would wait for ever.
   *
   * @param committed how far the member knows the log
   * @return what the member has to say; empty: it needs the snapshot
   */
  static Optional<AppendEntriesSuccessResponse> tooFar(
      InstallSnapshotRequest sent, RaftEndpoint member, long committed) {
    if (!sent.isSenderLeader() || sent.getSnapshotIndex() >= committed) {
      return Optional.empty();
    }
    return Optional.of(
        RaftCodec.MODELS
            .createAppendEntriesSuccessResponseBuilder()
            .setGroupId(sent.getGroupId())
            .setSender(member)
            .setTerm(sent.getTerm())
            .setLastLogIndex(sent.getSnapshotIndex())
            .setQuerySequenceNumber(sent.getQuerySequenceNumber())
            .setFlowControlSequenceNumber(sent.getFlowControlSequenceNumber())
            .build());
  }

  /** Refusals of the entries before the one that it has refused. */
  List<AppendEntriesFailureResponse> more(AppendEntriesFailureResponse refusal) {
    long far =
        steps.merge(refusal.getSender(), 1L, (before, _) -> Math.min(FARTHEST, FASTER * before));
    var all = new ArrayList<AppendEntriesFailureResponse>();
    long first = refusal.getExpectedNextIndex() - 1; // that itself is refused already
    for (long index = first; index > 1 && index > first - far; index--) {
      all.add(
          RaftCodec.MODELS
              .createAppendEntriesFailureResponseBuilder()
              .setGroupId(refusal.getGroupId())
              .setSender(refusal.getSender())
              .setTerm(refusal.getTerm())
              .setExpectedNextIndex(index)
              .build());
    }
    return all;
  }
}
