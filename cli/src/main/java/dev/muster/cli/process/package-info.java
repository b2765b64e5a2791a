/**
 * Starts, observes and ends the processes of one node of a run. All else goes through the run
 * folder.
 *
 * <p>{@code NodeSupervisor} serves every way to start: it restarts the node's master and agents,
 * answers signals, and ends them in order. A {@code RunPlace} tells it which processes are due. A
 * {@code NamedPlace} learns that from the rendezvous at the checkpoint location. A {@code
 * FolderPlace} holds the run's only master for good, and a {@code MasterPlace} has no ranks.
 *
 * <p>The command validates the job and writes the run folder. Master and agent then start
 * concurrently, unless the master listens beyond loopback or the run is resumed; then the agent
 * starts second. If the script has run before, the agent starts its preload parent immediately, so
 * that Python imports while the master starts. Ranks start once the agent has registered and the
 * first generation is in the journal.
 */
package dev.muster.cli.process;
