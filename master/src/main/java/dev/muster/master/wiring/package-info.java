/**
 * Connects the job's core to sockets, the journal and Pekko; no other package of the master knows
 * Pekko Cluster. The job is a cluster singleton if other hosts can join, and a local actor
 * otherwise. {@code SharedMaster} is one master of a highly available run.
 */
package dev.muster.master.wiring;
