package dev.muster.master.page;

import java.util.function.IntFunction;

/**
 * What a {@link Timeline} shows.
 *
 * @param about what it is, for those who hear it
 * @param nodesPerRack lanes of a large fleet are racks
 * @param name maps a node's number to its name
 */
public record TimelineData(
    String about, long horizonNs, int nodes, int nodesPerRack, IntFunction<String> name) {}
