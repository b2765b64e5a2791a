/**
 * The life cycle of a group. {@link TrainingGroup} forms, revokes, shrinks and grows groups of
 * workers, including stand-ins. The package also schedules node health checks and connectivity
 * checks.
 *
 * <p>The autopilot or an operator may ask to cordon a slow node, and {@code CordonedNodes} decides.
 * It refuses if too few workers are ready elsewhere or the node has all ranks. Shards that only
 * this node holds are saved first. A cordon ends when the other nodes are too few, when the node
 * holds a later step than they do, or when its agent restarts. Slowness is often temporary, and the
 * run could not bring a drained node back, so a cordoned node keeps its agent and its workers.
 */
package dev.muster.master.job.group;
