package dev.muster.worker.host;

import dev.muster.collectives.GroupMonitor;
import dev.muster.worker.agent.AgentAction;
import dev.muster.worker.agent.AgentEvent;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Ends groups on this host, and tells what they came to and why. */
final class GroupEnds {
  private static final Logger LOG = LoggerFactory.getLogger(GroupEnds.class);
  private static final long VOTES_POLL_MS = 1;

  private final Pages pages;
  private final OpenGroups groups;
  private final FlightLog flights;
  private final Checkpoints checkpoints;
  private final ScheduledExecutorService looks;
  private final Consumer<AgentEvent> sink;

  GroupEnds(
      Pages pages,
      OpenGroups groups,
      FlightLog flights,
      Checkpoints checkpoints,
      ScheduledExecutorService looks,
      Consumer<AgentEvent> sink) {
    this.pages = pages;
    this.groups = groups;
    this.flights = flights;
    this.checkpoints = checkpoints;
    this.looks = looks;
    this.sink = sink;
  }

  /** Posts a {@link AgentEvent.GroupRevoked}, later a {@link AgentEvent.FlightRecorded}. */
  void revoke(AgentAction.RevokeGroup a) {
    long generation = a.group().generation();
    a.members().forEach(m -> pages.revoke(m, generation));
    end(a);
  }

  /** Until this host knows what became of the step in flight, or for good does not. */
  private void end(AgentAction.RevokeGroup a) {
    groups.tryRevoke(a.group(), a.reason()).ifPresentOrElse(end -> ended(a, end), () -> endSoon(a));
  }

  private void endSoon(AgentAction.RevokeGroup a) {
    try {
      looks.schedule(() -> end(a), VOTES_POLL_MS, TimeUnit.MILLISECONDS);
    } catch (RejectedExecutionException closing) {
      LOG.debug(
          "shutting down, the end of a group is not reported: generation={}",
          a.group().generation());
    }
  }

  private void ended(AgentAction.RevokeGroup a, GroupMonitor.End end) {
    sink.accept(
        new AgentEvent.GroupRevoked(
            a.group().generation(), end.committedStep(), checkpoints.census(), end.inDoubt()));
    LOG.info(
        "group ended: generation={} committedStep={} inDoubt={} reason={}",
        a.group().generation(),
        end.committedStep(),
        end.inDoubt(),
        groups.reason(a.group()));
    keepRecordings(a.group(), a.reason());
  }

  /** Not before the revoke, nor on the way of what follows. */
  private void keepRecordings(AgentAction.GroupKey group, String reason) {
    try {
      looks.execute(() -> {
        var standings = groups.standings(group);
        flights.keep(group, reason, standings, groups.recordings(group, FlightLog.CALLS));
        sink.accept(
            new AgentEvent.FlightRecorded(group.generation(), groups.reason(group), standings));
      });
    } catch (RejectedExecutionException closing) {
      LOG.debug("closing, recordings are not kept: generation={}", group.generation());
    }
  }
}
