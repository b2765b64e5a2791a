package dev.muster.master.job.group;

import dev.muster.protocol.Group;
import dev.muster.protocol.message.NodeHistory;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;

/**
 * A group that masters of an earlier round formed, as its agents remember it.
 *
 * @param form the command that formed it
 * @param trained whether the group has committed a step, so that every member has held its state
 * @param step the newest step that a member reports
 * @param saveEvery the longest interval between two snapshots that a node was given
 * @param parts which shard each rank holds; empty if unknown
 */
public record AdoptedGroup(
    Group group,
    ToAgent.Form form,
    boolean trained,
    long step,
    int saveEvery,
    List<Integer> parts) {

  /** Returns the newest group that still has a member on these nodes. */
  public static Optional<AdoptedGroup> of(Collection<ToMaster.Register> nodes) {
    return nodes.stream()
        .filter(node -> history(node).form() != null && hasMember(node))
        .map(node -> history(node).form())
        .max(Comparator.comparing(form -> form.group().generation()))
        .map(form -> formedBy(form, nodes));
  }

  private static boolean hasMember(ToMaster.Register node) {
    var group = history(node).form().group();
    return node.workers().stream().anyMatch(report -> group.contains(report.worker()));
  }

  private static AdoptedGroup formedBy(ToAgent.Form form, Collection<ToMaster.Register> nodes) {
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
            .orElse(List.of()));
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
    var lastForm = history(node).form();
    return lastForm == null
        || lastForm.equals(form)
        || lastForm.group().generation().isBefore(group.generation());
  }
}
