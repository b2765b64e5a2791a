package dev.muster.master.page;

import java.util.function.IntFunction;

/**
 * What a {@link Timeline} shows.
 *
 * @param about what it is, for those who hear it
 * @param nodesPerRack lanes of a large fleet are racks
 * @param name of a node by its number
 */
public record TimelineData(
    String about, long horizonNs, int nodes, int nodesPerRack, IntFunction<String> name) {}
