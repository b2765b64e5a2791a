package dev.muster.cli.rendezvous;

import dev.muster.cli.ExitCodes;
import dev.muster.cli.rendezvous.Announcement.Phase;
import dev.muster.cli.rendezvous.Liveness.Verdict;
import dev.muster.protocol.job.Revision;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;

/**
 * Decides whether a node begins, joins or resumes a named run, and which nodes run masters. Pure.
 *
 * <p>Every change is a proposal for the next version of the record, and only one proposal wins. A
 * wrong verdict about a holder is safe too: its master exits when it sees the newer round, and the
 * new masters adopt its workers. So these rules only have to be quick and to settle.
 */
final class RendezvousRules {
  private static final int SEATS = 3;

  /** Long enough for an election, and short enough to start a new master within the lease. */
  private static final long INCOMPLETE_NS = TimeUnit.SECONDS.toNanos(5);

  /** Three living masters cannot reach each other, or are slow to start, as new ones would be. */
  private static final long COMPLETE_NS = TimeUnit.MINUTES.toNanos(2);

  /** A node that is leaving lets those that stay take over first. */
  private static final long YIELD_NS = TimeUnit.SECONDS.toNanos(2);

  private RendezvousRules() {}

  static Decision decide(Situation now) {
    var record = now.record();
    if (record == null) {
      return begin(now);
    }
    var difference = JobIdentity.refusal(record, now.own().run(), now.own().job());
    if (difference.isPresent()) {
      return new Decision.Refuse(difference.get());
    }
    if (record.outcome() != null) {
      return concerns(now, record.outcome())
          ? new Decision.Report(record.outcome())
          : resume(now, "the run is resumed", record.round().number() + 1);
    }
    var outcome = now.status().outcome();
    if (outcome != null && (outcome.succeeded() || isCurrent(now))) {
      return new Decision.Propose(record.next(record.attempt(), record.round(), outcome));
    }
    return obstacle(now)
        .orElseGet(() -> now.status().ending() ? new Decision.Follow() : seats(now));
  }

  /** If the storage is not shared, every node finds it empty, and all would train on their own. */
  private static Decision begin(Situation now) {
    var own = now.own();
    long companyNs = own.expected().companyNs();
    if (now.alone() && companyNs > 0) {
      var reason = "no other node has come to the checkpoint location";
      return now.waitedNs() < companyNs
          ? new Decision.Wait(reason + ", which all nodes must share")
          : new Decision.Refuse(
              "%s in %d s, so the nodes do not seem to share it; set --checkpoints to a folder that"
                      .formatted(reason, TimeUnit.NANOSECONDS.toSeconds(companyNs))
                  + " all nodes mount, or to s3://BUCKET/PREFIX",
              !own.expected().together());
    }
    var round = new Round(1, expectedSeats(own), seat(own), "the run begins", 1);
    return new Decision.Propose(
        new RunRecord(
            1,
            own.run(),
            own.node().instance(),
            own.job(),
            own.attempt().workers(),
            own.attempt(),
            round,
            null,
            Revision.NONE));
  }

  /**
   * Returns whether an outcome is this node's too. A node that is late, or that its scheduler has
   * restarted, must not resume a run that failed or was stopped; a new launch does.
   */
  private static boolean concerns(Situation now, Outcome outcome) {
    var launch = now.record().attempt().launch();
    boolean sameLaunch = !launch.isEmpty() && launch.equals(now.own().attempt().launch());
    boolean temporary = outcome.interrupted() || outcome.exitCode() == ExitCodes.REQUEUE;
    return outcome.succeeded()
        || now.joined()
        || sameLaunch && now.own().expected().together()
        || (sameLaunch || now.sawRunning()) && !temporary;
  }

  /** Returns what keeps this node from taking part in an attempt that has not ended. */
  private static Optional<Decision> obstacle(Situation now) {
    var record = now.record();
    boolean running = !now.seats(Verdict.ALIVE).isEmpty();
    if (!now.joined() && !now.seated()) {
      if (!running) {
        return Optional.of(
            now.seats(Verdict.UNKNOWN).isEmpty()
                ? resume(now, "the run is resumed: " + lost(now), since(record.round()))
                : new Decision.Wait("its masters neither answer nor are known to be gone"));
      }
      if (now.anyLivingHolder(holder -> holder.phase() == Phase.STOPPING)) {
        return Optional.of(new Decision.Wait("it is stopping, and is resumed after that"));
      }
    }
    var own = now.own().attempt();
    if (!now.seated() && !(record.attempt().joinable() && own.joinable())) {
      return Optional.of(
          new Decision.Refuse(
              "the run %s is already running on %s; to add nodes, start all with --nnodes MIN:MAX"
                  .formatted(record.name(), names(now, Verdict.ALIVE))));
    }
    return Optional.empty();
  }

  private static Decision seats(Situation now) {
    var round = now.record().round();
    var gone = now.seats(Verdict.GONE);
    boolean stays = now.status().phase() == Phase.PRESENT;
    if (gone.size() == now.holders().size() || gone.size() > round.size() / 2) {
      return stays || now.leaderlessNs() >= YIELD_NS
          ? open(now, 1, lost(now))
          : new Decision.Follow();
    }
    if (now.seated()) {
      return asHolder(now, stays);
    }
    if (!stays || !now.seats(Verdict.UNKNOWN).isEmpty()) {
      return new Decision.Follow();
    }
    return round.seats().stream()
        .filter(seat -> !now.holders().containsKey(seat))
        .findFirst()
        .or(() -> gone.stream().filter(_ -> hasQuorum(now)).findFirst())
        .map(seat -> propose(now, round.with(seat, now.own().node())))
        .orElseGet(Decision.Follow::new);
  }

  /** A master with an empty journal can only join two that have a leader without it. */
  private static boolean hasQuorum(Situation now) {
    return now.seats(Verdict.ALIVE).size() == SEATS - 1
        && !now.anyLivingHolder(holder -> !holder.hasLeader());
  }

  private static Decision asHolder(Situation now, boolean stays) {
    if (now.status().journalLost() && isCurrent(now)) {
      return open(now, 1, "the master on " + now.own().node().name() + " has lost its journal");
    }
    if (now.record().round().size() == 1) {
      return stays && now.stayingNodes() + 1 >= SEATS
          ? open(now, SEATS, "there are enough nodes for three masters")
          : new Decision.Follow();
    }
    boolean complete = now.seats(Verdict.ALIVE).size() == SEATS;
    return now.leaderlessNs() >= (complete ? COMPLETE_NS : INCOMPLETE_NS)
        ? open(now, 1, complete ? "the masters elect no leader" : "fewer than three nodes are here")
        : new Decision.Follow();
  }

  /** A takeover always has one seat, because that needs no other node. It grows afterwards. */
  private static Decision open(Situation now, int size, String reason) {
    var former = now.record().round();
    return propose(
        now, new Round(former.number() + 1, size, seat(now.own()), reason, since(former)));
  }

  private static Decision resume(Situation now, String reason, long since) {
    var own = now.own();
    long number = now.record().round().number() + 1;
    var round = new Round(number, expectedSeats(own), seat(own), reason, since);
    return new Decision.Propose(now.record().next(own.attempt(), round, null));
  }

  private static Decision propose(Situation now, Round round) {
    return new Decision.Propose(now.record().next(now.record().attempt(), round, null));
  }

  /** Rounds can follow each other faster than a node announces itself, but not three in a row. */
  private static long since(Round former) {
    return Math.max(former.since(), former.number() - 2);
  }

  private static boolean isCurrent(Situation now) {
    return now.status().round() == now.record().round().number();
  }

  private static int expectedSeats(Applicant own) {
    return own.expected().nodes() >= SEATS ? SEATS : 1;
  }

  private static Map<String, NodeAddress> seat(Applicant own) {
    return Map.of("m0", own.node());
  }

  private static String lost(Situation now) {
    if (now.holders().isEmpty()) {
      return "its former masters have ended";
    }
    boolean one = now.seats(Verdict.GONE).size() == 1;
    return (one ? "the master on %s is gone" : "the masters on %s are gone")
        .formatted(names(now, Verdict.GONE));
  }

  private static String names(Situation now, Verdict verdict) {
    return now.seats(verdict).stream()
        .map(seat -> now.record().round().holders().get(seat).name())
        .collect(Collectors.joining(", "));
  }
}
