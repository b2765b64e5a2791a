/**
 * The nodes and workers as the master sees them, their ranks in the group, and the sending of
 * commands to their agents.
 */
package dev.muster.master.job.fleet;
