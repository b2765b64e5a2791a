/**
 * Groups whose ranks live on several hosts: the group of each host over its shared memory, streams
 * between ranks of different hosts, and an agreement of the hosts by their votes.
 *
 * <p>Each worker opens a port when it starts. The command that forms a group lists its machines and
 * the address of each one's lowest rank, the leader. The master gives workers of one machine
 * consecutive ranks, and a replacement takes a lost rank of its node if it can, so reductions
 * usually have the same bits as on one host.
 *
 * <p>A step commits once every machine has voted for it (docs/internals/collectives.md). A machine
 * that leaves the group sends a statement of all votes it knows, and afterwards accepts votes only
 * from such statements. Machines that receive each other's statements therefore reach the same
 * outcome. All ranks have met before the first vote, so a machine is in doubt only after a failure
 * within the one hop of a vote. {@code BallotTest} checks this for random message orders, and
 * {@code HostFaultsTest} with processes in network namespaces.
 *
 * <p>Known limit: if a leader dies within that hop, its host waits a second and stays in doubt,
 * although its other ranks could ask the other hosts. Mirroring the flight recorders of other hosts
 * costs 66 KiB per rank. Agents of one machine that act as several do not encrypt their
 * connections.
 */
package dev.muster.collectives.hosts;
