/**
 * Connects the job's core to sockets, the journal and Pekko. {@code RunningMaster} is a master in
 * its own process, alone or as one of several.
 */
package dev.muster.master.wiring;
