package dev.muster.master.cluster;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/**
 * Decides which cluster a master joins, when it starts over, and which members are removed. Only
 * the Raft leader founds a cluster or removes a member, and a master outside the leader's cluster
 * starts over, so two clusters never last. Without a leader nothing changes. Pure.
 */
final class MembershipRules {
  /** Gossip needs this long to tell every member of a new one. */
  static final long EXCLUDED_NS = TimeUnit.SECONDS.toNanos(5);

  /** An unreachable member keeps others from becoming Up, but may only be paused. */
  static final long SILENT_NS = TimeUnit.SECONDS.toNanos(20);

  /** For a member whose master still speaks: longer than TCP waits between retransmissions. */
  static final long UNREACHABLE_NS = TimeUnit.MINUTES.toNanos(3);

  /** What the master does next. */
  sealed interface Step {}

  /** Asks the member at this address for admission; the own address founds a cluster. */
  record Join(String address) implements Step {}

  /** Replaces this master's member by a new one. */
  record StartOver(String reason) implements Step {}

  /** Removes another member. */
  record Down(MemberState member) implements Step {}

  private final Map<Long, Long> unreachableSinceNs = new HashMap<>(); // by uid
  private Long excludedSinceNs; // null: this master is not known to be excluded

  /**
   * Returns what to do now, if anything.
   *
   * @param leader the master that leads Raft; empty if none is known
   * @param others the recent announcements, by master
   */
  Optional<Step> decide(
      long nowNs,
      String leader,
      Announcement own,
      List<MemberState> members,
      Map<String, Announcement> others) {
    boolean leads = leader.equals(own.master());
    var excluding = others.values().stream().filter(o -> excludes(o, own, leader)).findFirst();
    if (excluding.isEmpty()) {
      excludedSinceNs = null;
    } else if (excludedSinceNs == null) {
      excludedSinceNs = nowNs;
    } else if (nowNs - excludedSinceNs >= EXCLUDED_NS) {
      excludedSinceNs = null;
      return Optional.of(
          new StartOver("master " + excluding.get().master() + " does not count it as a member"));
    }
    var lost = lost(nowNs, leads ? members : List.of(), others);
    if (own.joined()) {
      return lost.map(Down::new);
    }
    return others.values().stream()
        .filter(other -> other.joined() && (leads || other.master().equals(leader)))
        .findFirst()
        .or(() -> Optional.of(own).filter(_ -> leads))
        .map(contact -> new Join(contact.address()));
  }

  /** A leader yields only to a member of its own cluster, which means that it was removed. */
  private static boolean excludes(Announcement other, Announcement own, String leader) {
    boolean counts =
        other.master().equals(leader)
            || own.master().equals(leader) && own.members().contains(other.uid());
    return counts && own.joined() && other.joined() && !other.members().contains(own.uid());
  }

  private Optional<MemberState> lost(
      long nowNs, List<MemberState> members, Map<String, Announcement> others) {
    var unreachable = members.stream().filter(member -> !member.reachable()).toList();
    unreachableSinceNs.keySet().retainAll(unreachable.stream().map(MemberState::uid).toList());
    unreachable.forEach(member -> unreachableSinceNs.putIfAbsent(member.uid(), nowNs));
    return unreachable.stream()
        .filter(member ->
            nowNs - unreachableSinceNs.get(member.uid())
                >= patienceNs(member, others.get(member.master())))
        .findFirst();
  }

  /** A member whose master has announced another one will never return. */
  private static long patienceNs(MemberState member, Announcement ofItsMaster) {
    if (ofItsMaster == null) {
      return SILENT_NS;
    }
    return ofItsMaster.uid() == member.uid() ? UNREACHABLE_NS : 0;
  }
}
