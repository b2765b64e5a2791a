package dev.muster.worker.agent;

import dev.muster.protocol.Generation;
import dev.muster.protocol.Member;
import dev.muster.protocol.WorkerId;
import dev.muster.worker.agent.LocalGroup.Status;
import java.util.List;
import java.util.Optional;

/**
 * This node's part of the newest group, also after its end, and the steps that its members hold.
 * {@link JoinDuty} begins the group, {@link RevokeDuty} ends it, and the other duties look up its
 * members.
 */
final class CurrentGroup {
  private final Crew crew;
  private LocalGroup group = LocalGroup.NONE;

  CurrentGroup(Crew crew) {
    this.crew = crew;
  }

  /** Returns {@link LocalGroup#NONE} before the first group. */
  LocalGroup get() {
    return group;
  }

  /** Empty before the first group. */
  Optional<LocalGroup> any() {
    return Optional.of(group).filter(g -> !g.generation().equals(Generation.NONE));
  }

  void becomes(LocalGroup next) {
    group = next;
  }

  boolean is(Status status) {
    return group.status() == status;
  }

  /** Whether this generation has not ended here. */
  boolean active(long generation) {
    return group.active() && group.generation().number() == generation;
  }

  /** Whether the worker is a member of this generation, and the generation has not ended. */
  boolean activeMember(WorkerId worker, long generation) {
    return active(generation) && group.member(worker).isPresent();
  }

  /** Members that can continue in another group. */
  List<LocalWorker> survivors() {
    return group.members().stream()
        .flatMap(m -> crew.find(m.worker()).filter(LocalWorker::usable).stream())
        .toList();
  }

  /** A member that is gone, or about to be. */
  Optional<Member> missing() {
    return group.members().stream()
        .filter(m -> crew.find(m.worker()).filter(LocalWorker::usable).isEmpty())
        .findFirst();
  }

  /** {@link Generation#NONE} for a spare. */
  Generation generationOf(WorkerId worker) {
    return group.member(worker).isPresent() ? group.generation() : Generation.NONE;
  }

  /** For the registration: the process of a stand-in stays in the generation of its place. */
  Generation reportedGeneration(LocalWorker worker) {
    return worker.place() == null ? generationOf(worker.id()) : worker.place().generation();
  }

  /** The committed step once the worker's group is revoked; until then, its control page's step. */
  long appliedStep(LocalWorker worker, List<Reading> readings) {
    boolean isSettled = is(Status.REVOKED) && group.member(worker.id()).isPresent();
    return isSettled
        ? worker.heldStep()
        : readings.stream()
            .filter(r -> r.worker().equals(worker.id()))
            .mapToLong(Reading::appliedStep)
            .findFirst()
            .orElse(0);
  }
}
