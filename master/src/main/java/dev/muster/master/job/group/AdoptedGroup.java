package dev.muster.master.job.group;

import dev.muster.protocol.Generation;
import dev.muster.protocol.Group;
import dev.muster.protocol.Member;
import dev.muster.protocol.message.NodeHistory;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;

/**
 * A group that masters of an earlier round formed, as its agents remember it.
 *
 * @param form the command that formed it; null for unmanaged commands
 * @param trained whether it has committed a step, so that every member has held its state
 * @param step the newest that a member reports
 * @param saveEvery the longest interval between two snapshots that a node was given
 * @param parts which shard each rank holds; empty if unknown
 * @param restarts how often an unmanaged command was restarted before this group
 */
public record AdoptedGroup(
    Group group,
    ToAgent.Form form,
    boolean trained,
    long step,
    int saveEvery,
    List<Integer> parts,
    int restarts) {

  /** How the journal and the console introduce such a group. */
  static final String REASON = "adopted from the previous masters";

  /** Returns the newest group of managed workers that still has a member on these nodes. */
  public static Optional<AdoptedGroup> ofWorkers(Collection<ToMaster.Register> nodes) {
    return nodes.stream()
        .filter(node -> history(node).form() != null && hasMember(node))
        .map(node -> history(node).form())
        .max(Comparator.comparing(form -> form.group().generation()))
        .map(form -> of(form, nodes));
  }

  private static boolean hasMember(ToMaster.Register node) {
    var group = history(node).form().group();
    return node.workers().stream().anyMatch(report -> group.contains(report.worker()));
  }

  private static AdoptedGroup of(ToAgent.Form form, Collection<ToMaster.Register> nodes) {
    var inside = nodes.stream().filter(node -> form.equals(history(node).form())).toList();
    var histories = inside.stream().map(AdoptedGroup::history).toList();
    long step = newestStep(form.group(), inside);
    boolean trained = histories.stream().anyMatch(NodeHistory::trained);
    return new AdoptedGroup(
        form.group(),
        form,
        trained,
        trained ? Math.max(step, form.startStep()) : form.startStep(),
        histories.stream().mapToInt(NodeHistory::saveEvery).max().orElseThrow(),
        histories.stream()
            .map(NodeHistory::parts)
            .filter(parts -> !parts.isEmpty())
            .findFirst()
            .orElse(List.of()),
        0);
  }

  /**
   * Returns the newest group of unmanaged commands if each of its ranks runs on one of these nodes
   * or has succeeded there. Any other group has to be restarted anyway.
   */
  public static Optional<AdoptedGroup> ofCommands(Collection<ToMaster.Register> nodes) {
    var newest = nodes.stream().map(ToMaster.Register::seen).max(Comparator.naturalOrder());
    var ranks = new TreeMap<Integer, ToAgent.Launch>();
    nodes.stream()
        .flatMap(node -> history(node).ranks().stream())
        .filter(launch -> launch.place().generation().equals(newest.orElse(Generation.NONE)))
        .forEach(launch -> ranks.put(launch.place().rank(), launch));
    if (ranks.isEmpty()
        || ranks.values().stream().anyMatch(launch -> launch.place().worldSize() != ranks.size())) {
      return Optional.empty();
    }
    var place = ranks.firstEntry().getValue().place();
    var members =
        ranks.values().stream()
            .map(launch -> new Member(launch.worker(), launch.place().rank()))
            .toList();
    var group = new Group(place.generation(), members);
    int saveEvery =
        nodes.stream()
            .filter(node -> group.spans(node.node()))
            .mapToInt(node -> history(node).saveEvery())
            .max()
            .orElse(0);
    return Optional.of(
        new AdoptedGroup(
            group, null, true, newestStep(group, nodes), saveEvery, List.of(), place.restarts()));
  }

  private static long newestStep(Group group, Collection<ToMaster.Register> nodes) {
    return nodes.stream()
        .flatMap(node -> node.workers().stream())
        .filter(report -> group.contains(report.worker()))
        .mapToLong(ToMaster.WorkerReport::appliedStep)
        .max()
        .orElse(0);
  }

  /** Returns what a node remembers; an agent that joined by address remembers nothing. */
  public static NodeHistory history(ToMaster.Register node) {
    return Objects.requireNonNullElse(node.history(), NodeHistory.NONE);
  }

  /** Returns whether a node was last in this group or an earlier one, if it was in any. */
  public boolean follows(ToMaster.Register node) {
    var its = history(node).form();
    return its == null || its.equals(form) || its.group().generation().isBefore(group.generation());
  }
}
