package dev.muster.simulator.drill;

import dev.muster.protocol.topology.ElasticBatch;
import dev.muster.simulator.cluster.SimulatedScheduler;
import java.util.Optional;

/**
 * What the master decides with; a drill compares two of them on the same seeds.
 *
 * @param spares warm spare workers
 * @param leaseNs an agent without a renewed lease stops its ranks
 * @param beatNs between two beats of an agent
 * @param hangFactor no progress for that many times the 99th percentile of a step is a hang
 * @param hangFloorNs no verdict before this
 * @param batch groups have sizes that share it evenly; empty: any size
 * @param autopilot slow nodes leave the run when the others are faster without them, and workers
 *     train while the places of others are empty
 * @param maxKillsWithoutProgress in a row, that end the job; 0: no limit and no back-off
 * @param queue the scheduler, if the run may ask it for nodes
 */
public record Policy(
    int minWorkers,
    int spares,
    boolean replace,
    long leaseNs,
    long beatNs,
    long lastCallNs,
    long startTimeoutNs,
    double hangFactor,
    long hangFloorNs,
    Optional<ElasticBatch> batch,
    boolean autopilot,
    int maxKillsWithoutProgress,
    SimulatedScheduler.Queue queue) {}
