package dev.muster.simulator.gang;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/**
 * What came out of one seed.
 *
 * @param clients by name
 * @param dispatchNs each gang's dispatch latency, in scheduling order: from getting its place in
 *     the order until all of its devices had it queued
 * @param computing share of the time of all devices in which they computed
 * @param told what was lost, as clients were told, one line for each message
 * @param broken what must not happen, and did
 * @param order hash over all places in the orders
 */
public record GangOutcome(
    long seed,
    Map<String, ClientTotals> clients,
    long[] dispatchNs,
    double computing,
    List<String> told,
    List<String> broken,
    long order) {
  /**
   * What a client got.
   *
   * @param programs that were computed until the end of the time
   * @param lost that ended early
   * @param share the client's share of all that was computed
   * @param due what its share would be; only clients that always have something to do get theirs
   */
  public record ClientTotals(long programs, long lost, double share, double due) {
    /** By how much it got more or less, as a share of what was due. */
    public double off() {
      return Math.abs(share / due - 1);
    }
  }

  /** What was expected and did not come, in sentences; empty: the drill is met. */
  public List<String> unmet(GangDrill.Expect expect) {
    var unmet = new ArrayList<>(broken);
    if (computing < expect.computing()) {
      unmet.add(
          "devices computed %.2f %% of the time, expected %.2f %%"
              .formatted(100 * computing, 100 * expect.computing()));
    }
    if (expect.sharesWithin() >= 0) {
      clients.forEach((name, totals) -> {
        if (totals.off() > expect.sharesWithin()) {
          unmet.add(
              "client %s got %.2f %% of what was computed, its share is %.2f %%"
                  .formatted(name, 100 * totals.share(), 100 * totals.due()));
        }
      });
    }
    return unmet;
  }
}
