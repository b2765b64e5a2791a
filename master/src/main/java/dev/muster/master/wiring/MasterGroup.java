package dev.muster.master.wiring;

import java.util.List;

/**
 * The masters of a run.
 *
 * @param own HOST:PORT of this one; in a named run its seat
 * @param all all masters of the run; the list is the same on each
 * @param round the round of a named run; otherwise 0
 */
public record MasterGroup(String own, List<String> all, long round) {
  /** The only master of a run, which belongs to its run folder and may change its address. */
  public static final MasterGroup ALONE = new MasterGroup("master", List.of("master"), 0);

  /** Copies the list. */
  public MasterGroup {
    all = List.copyOf(all);
  }

  /** For masters that are known by their addresses. */
  public MasterGroup(String own, List<String> all) {
    this(own, all, 0);
  }

  /** Returns whether the masters are known by seat, as those of a named run are. */
  public boolean isSeated() {
    return round > 0;
  }

  /** Returns whether the run has one master for good. */
  public boolean isAlone() {
    return equals(ALONE);
  }

  /** All but this one. */
  List<String> others() {
    return all.stream().filter(each -> !each.equals(own)).toList();
  }
}
