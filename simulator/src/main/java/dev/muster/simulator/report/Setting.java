package dev.muster.simulator.report;

import dev.muster.master.page.TimelineData;
import java.util.List;

/**
 * What was played.
 *
 * @param drill its name
 * @param about what it does, one sentence; empty when its file does not begin with one
 * @param faults its lines of faults, in words
 * @param replay the command that plays a seed again, with {@code {seed}} where its number goes
 * @param nodesPerRack lanes of a large fleet are racks
 * @param slotsPerNode one stands for a GPU; there may be one more, for a warm spare
 * @param build version of Muster
 * @param format version of the simulator: another one may play another history
 * @param checks names of the invariants that were checked
 * @param modelled what is not computed by production code
 */
public record Setting(
    String drill,
    String about,
    List<String> faults,
    String replay,
    long horizonNs,
    int nodes,
    int nodesPerRack,
    int slotsPerNode,
    int workers,
    int spares,
    String build,
    int format,
    List<String> checks,
    List<Modelled> modelled) {

  /**
   * @param source where the value comes from
   */
  public record Modelled(String what, String value, String source) {}

  public Setting {
    faults = List.copyOf(faults);
    checks = List.copyOf(checks);
    modelled = List.copyOf(modelled);
  }

  /** For the picture of one seed. */
  TimelineData scene() {
    return new TimelineData(
        "Timeline of the worst seed", horizonNs, nodes, nodesPerRack, n -> "n" + n);
  }

  public long slots() {
    return (long) nodes * slotsPerNode;
  }

  /** The command that plays this seed again. */
  public String replay(long seed) {
    return replay.replace("{seed}", Long.toString(seed));
  }
}
