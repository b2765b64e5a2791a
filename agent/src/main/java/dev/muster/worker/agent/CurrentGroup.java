package dev.muster.worker.agent;

import dev.muster.protocol.Generation;
import dev.muster.protocol.Member;
import dev.muster.protocol.WorkerId;
import dev.muster.worker.agent.LocalGroup.Status;
import java.util.List;
import java.util.Optional;

/**
 * This node's part of the newest group, also after its end, and what its members hold. {@link
 * JoinDuty} begins it, {@link RevokeDuty} ends it, others ask who is in it.
 */
final class CurrentGroup {
  private final Crew crew;
  private LocalGroup group = LocalGroup.NONE;

  CurrentGroup(Crew crew) {
    this.crew = crew;
  }

  /** {@link LocalGroup#NONE} before the first. */
  LocalGroup get() {
    return group;
  }

  /** Empty before the first. */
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

  /** Whether it is in this group, which has not ended. */
  boolean activeMember(WorkerId worker, long generation) {
    return active(generation) && group.member(worker).isPresent();
  }

  /** Members that can go on in another group. */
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

  /** The committed step once its group is revoked, what its page says before. */
  long appliedStep(LocalWorker worker, List<Reading> readings) {
    boolean known = is(Status.REVOKED) && group.member(worker.id()).isPresent();
    return known
        ? worker.heldStep()
        : readings.stream()
            .filter(r -> r.worker().equals(worker.id()))
            .mapToLong(Reading::appliedStep)
            .findFirst()
            .orElse(0);
  }
}
