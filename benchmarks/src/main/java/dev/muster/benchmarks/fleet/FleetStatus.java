package dev.muster.benchmarks.fleet;

import java.util.Arrays;
import java.util.stream.Collectors;
import java.util.stream.LongStream;

/**
 * Where some stand-ins stand. Times are those of the last one, by {@link System#nanoTime}, which
 * all processes of a host share.
 *
 * @param master the incarnation of the master that has welcomed all of them; 0 if none has
 * @param generation the generation of the group that all of them are in; 0 if there is none
 * @param linksLost how often a link ended after its welcome
 * @param leasesExpired how often a real agent would have killed its workers
 * @param standbyMissing standby links that are still to be opened
 * @param unleasedNs the greatest age that a lease has reached
 */
record FleetStatus(
    long master,
    long generation,
    long welcomedNs,
    long revokedNs,
    long formedNs,
    long linksLost,
    long leasesExpired,
    long standbyMissing,
    long unleasedNs) {

  FleetStatus and(FleetStatus other) {
    return new FleetStatus(
        master == other.master ? master : 0,
        generation == other.generation ? generation : 0,
        Math.max(welcomedNs, other.welcomedNs),
        Math.max(revokedNs, other.revokedNs),
        Math.max(formedNs, other.formedNs),
        linksLost + other.linksLost,
        leasesExpired + other.leasesExpired,
        standbyMissing + other.standbyMissing,
        Math.max(unleasedNs, other.unleasedNs));
  }

  String line() {
    return LongStream.of(
            master,
            generation,
            welcomedNs,
            revokedNs,
            formedNs,
            linksLost,
            leasesExpired,
            standbyMissing,
            unleasedNs)
        .mapToObj(Long::toString)
        .collect(Collectors.joining(" "));
  }

  static FleetStatus parse(String line) {
    var at = Arrays.stream(line.split(" ")).mapToLong(Long::parseLong).toArray();
    return new FleetStatus(at[0], at[1], at[2], at[3], at[4], at[5], at[6], at[7], at[8]);
  }
}
