package dev.muster.worker.checks;

import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.run.Anomaly;
import dev.muster.worker.NamedTensor;
import dev.muster.worker.checks.StateComparison.Difference;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * Compares the replicas of one worker's groups. Each step hashes a slice of the state, and the
 * digests are exchanged after a whole pass, so a lasting difference is found within two passes.
 *
 * <p>Tensors that already differ after the first step of a run are taken to be each rank's own,
 * such as running statistics, and are exempt from then on.
 */
final class ReplicaCheck {
  private static final int NAMES_SHOWN = 5;

  private final Set<String> exempt = new HashSet<>();
  private boolean exemptKnown;
  private long soundStep;
  private long digestNs;
  private boolean tainted;
  private Dispute dispute; // null: no difference waits for its culprit

  private Peers peers; // This and the following belong to the current group.
  private int passSteps; // 0: nothing is compared
  private StateComparison comparison;
  private List<NamedTensor> tensors;
  private RollingDigest digest;
  private long passBegan;
  private Trace trace;
  private long deviatedAt;

  /** A difference without a majority, as this rank saw it. */
  private record Dispute(long step, int rank, int worldSize, Trace trace, long summary) {}

  /**
   * Enters a group, and compares the ranks that hold the start step before any of them passes it
   * on.
   */
  void enter(Peers group, int steps, List<NamedTensor> state, long startStep, boolean holds) {
    peers = group;
    passSteps = peers.size() > 1 ? steps : 0;
    trace = new Trace();
    deviatedAt = Trace.NEVER;
    if (passSteps == 0) {
      dispute = null;
      return;
    }
    if (introduce(state, startStep, holds) > 1) {
      use(state);
      var difference = comparison.compare(tensors, holds ? digest.finish() : null);
      if (difference.isEmpty()) {
        soundStep = startStep;
      } else if (exemptKnown) {
        stop(startStep, difference.get());
      }
    }
  }

  /** Brings the ranks to the same knowledge, and returns how many hold the start step. */
  private int introduce(List<NamedTensor> state, long startStep, boolean holds) {
    boolean retraces =
        dispute != null
            && dispute.step >= startStep
            && dispute.rank == peers.rank()
            && dispute.worldSize == peers.size();
    var rows =
        peers.gather(
            holds ? 1 : 0,
            holds ? soundStep : startStep,
            exemptKnown ? 1 : 0,
            retraces ? dispute.step : 0,
            StateComparison.shardLayout(state),
            state.size());
    int holders = 0;
    int mostTensors = 0;
    long[] layouts = new long[rows.length];
    soundStep = startStep;
    for (int rank = 0; rank < rows.length; rank++) {
      holders += (int) rows[rank][0];
      soundStep = Math.min(soundStep, rows[rank][1]);
      exemptKnown |= rows[rank][2] == 1;
      retraces = retraces && rows[rank][3] == dispute.step;
      layouts[rank] = rows[rank][4];
      mostTensors = Math.max(mostTensors, (int) rows[rank][5]);
    }
    dispute = retraces ? dispute : null;
    comparison = new StateComparison(peers, layouts, mostTensors, exempt);
    return holders;
  }

  /** All ranks hold the start step now. */
  void restored(List<NamedTensor> state, long startStep) {
    tainted = false;
    if (passSteps > 0) {
      use(state);
      passBegan = startStep;
      if (dispute != null && dispute.step == startStep) {
        settle(startStep);
      }
    }
  }

  /** Returns what the newest comparison took, without the wait for slower ranks. */
  long digestNs() {
    return digestNs;
  }

  boolean tainted() {
    return tainted;
  }

  private void use(List<NamedTensor> state) {
    tensors = comparison.copied(state);
    digest = new RollingDigest(tensors, peers.supervisor()::progressed);
  }

  /** Records the signature of this rank's gradients in a step. */
  void computed(long step, long signature) {
    trace.add(step, signature);
    if (dispute != null && dispute.trace.contradicts(step, signature)) {
      deviatedAt = Math.min(deviatedAt, step);
    }
  }

  /**
   * Continues the pass after the update of a step.
   *
   * @param inFull whether all of this state is compared now; the same on all ranks
   */
  void updated(long step, boolean inFull) {
    if (dispute != null && dispute.step == step) {
      settle(step);
    } else if (inFull || !exemptKnown || passSteps == 0) {
      compareInFull(step);
    } else if (step - passBegan < passSteps) {
      digest.advance(passSteps);
    } else {
      compare(step, passBegan);
    }
  }

  /** Compares all of the state before a suspect step is applied to it. */
  void compareBefore(long step) {
    if (exemptKnown) {
      compareInFull(step - 1);
    }
  }

  private void compareInFull(long step) {
    if (passSteps == 0) {
      soundStep = step;
    } else {
      digest.restart();
      compare(step, step);
    }
  }

  private void compare(long step, long soundIfEqual) {
    long beganNs = System.nanoTime();
    var digests = digest.finish();
    digestNs = System.nanoTime() - beganNs;
    var difference = comparison.compare(tensors, digests);
    if (difference.isPresent() && exemptKnown) {
      dispute(step, difference.get());
      stop(step, difference.get());
    }
    difference.ifPresent(this::exempt);
    exemptKnown = true;
    soundStep = soundIfEqual;
    passBegan = step;
  }

  private void exempt(Difference difference) {
    exempt.addAll(difference.names());
    if (peers.rank() == difference.digests().firstKey()) {
      var text =
          "%s differed between ranks from the start, and is not compared; a tensor that is each"
              + " rank's own should be sharded, because a recovery copies one rank's to the others";
      peers.supervisor().send(new FromWorker.Tuned(text.formatted(shown(difference))));
    }
  }

  private void dispute(long step, Difference difference) {
    if (dispute != null) { // The fault has come again before its step was reached.
      blame(step);
    }
    if (difference.minority().isEmpty()) {
      dispute = new Dispute(step, peers.rank(), peers.size(), trace, summary());
    }
  }

  /** The disputed step has been computed again. */
  private void settle(long step) {
    if (summary() != dispute.summary) {
      deviatedAt = Math.min(deviatedAt, step + 1);
    }
    blame(step);
    compareInFull(step);
  }

  private void blame(long step) {
    long[] steps = Arrays.stream(peers.gather(deviatedAt)).mapToLong(row -> row[0]).toArray();
    final long found = dispute.step;
    dispute = null;
    Trace.firstToDeviate(steps)
        .ifPresent(rank -> {
          var text =
              ("rank %d had the wrong replica at step %d: it was the first to deviate from the"
                      + " steps that were redone")
                  .formatted(rank, found);
          var evidence = Map.of("deviatedBeforeStep", String.valueOf(steps[rank]));
          peers.report(
              0, new Finding(Anomaly.DEVICE_WRONG, step, List.of(rank), step, text, evidence));
        });
  }

  private long summary() {
    digest.restart();
    long[] digests = digest.finish();
    return comparison.summary(tensors, digests, true) + comparison.summary(tensors, digests, false);
  }

  private void stop(long step, Difference difference) {
    tainted = true;
    // The report ends the group. A rank that is still in the comparison then would know of neither
    // the taint nor the dispute.
    peers.gather(0);
    var minority = difference.minority();
    var text =
        "replicas differ at step %d in %s: %s"
            .formatted(
                step,
                shown(difference),
                minority.isEmpty()
                    ? "there is no majority"
                    : "the majority outvotes " + Finding.name(minority));
    var digests =
        difference.digests().entrySet().stream()
            .map(entry -> "rank %d: %08x".formatted(entry.getKey(), entry.getValue()));
    // The master takes a difference that returns with the same "tensor…" evidence for a bug.
    var evidence =
        Map.of("tensors", shown(difference), "tensorCrc32c", String.join(", ", digests.toList()));
    peers.reportAndStop(
        difference.digests().firstKey(),
        new Finding(Anomaly.REPLICAS_DIFFER, step, minority, soundStep, text, evidence));
  }

  private static String shown(Difference difference) {
    var names = difference.names();
    int more = names.size() - NAMES_SHOWN;
    return more <= 0
        ? String.join(", ", names)
        : String.join(", ", names.subList(0, NAMES_SHOWN)) + " and " + more + " more";
  }
}
