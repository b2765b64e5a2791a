package dev.muster.master.wiring;

import java.util.List;

/**
 * The masters of a run.
 *
 * @param own HOST:PORT of this master; in a named run its seat
 * @param all all masters of the run; the list is the same on each master
 * @param round the round of a named run; otherwise 0
 */
public record MasterGroup(String own, List<String> all, long round) {
  /** The only master of a run, which belongs to its run folder and may change its address. */
  public static final MasterGroup ALONE = new MasterGroup("master", List.of("master"), 0);

  /** Copies the list. */
  public MasterGroup {
    all = List.copyOf(all);
  }

  /** Creates the group of masters that are known by their addresses. */
  public MasterGroup(String own, List<String> all) {
    this(own, all, 0);
  }

  /** Returns whether the masters are known by seat, as in a named run. */
  public boolean isSeated() {
    return round > 0;
  }

  /** Returns whether the run always has one master. */
  public boolean isAlone() {
    return equals(ALONE);
  }

  /** Returns all masters but this master. */
  List<String> others() {
    return all.stream().filter(each -> !each.equals(own)).toList();
  }
}
