package dev.muster.protocol.message;

/**
 * What a node has learnt from its ranks, so that a node without ranks can prepare to take them.
 *
 * @param ranks the number of ranks on the node
 * @param shards the number of state shards that a replacement would fetch; 0: none, or not known
 *     yet
 * @param shardBytes the size of one such shard
 * @param modelBytes the size of the parameters that a rank trains on CPUs; 0: few, or not known yet
 * @param imports the script's import profile as JSON; empty: not known yet
 */
public record NodeProfile(
    int ranks, int shards, long shardBytes, long modelBytes, String imports) {}
