package dev.muster.master.supply;

/**
 * How much a run may ask for.
 *
 * @param cap most requests that are queued or running at a time
 * @param queuedSpares held requests, which cost nothing until they are released
 * @param graceNs how long a node is missing before another is requested. The node may come back, or
 *     the scheduler may replace it by itself; a former leader's request has arrived by then, too.
 */
public record ReplacementPolicy(int cap, int queuedSpares, long graceNs) {}
