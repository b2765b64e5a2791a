/**
 * Starts, observes and ends the processes of a run: one master, its agents. All else goes through
 * the run folder.
 *
 * <p>The command validates the job and writes the run folder. Master and agent then start
 * concurrently, unless the master listens beyond loopback or the run is resumed; then the agent
 * starts second. If the script has run before, the agent starts its preload parent immediately, so
 * that Python imports while the master starts. Ranks start once the agent has registered and the
 * first generation is in the journal.
 */
package dev.muster.cli.process;
