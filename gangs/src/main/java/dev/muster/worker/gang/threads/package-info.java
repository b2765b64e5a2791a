/**
 * Islands to be embedded: actors for the cores of gangs, and devices that are threads of this JVM,
 * threads of processes that it starts, or worker processes of node agents.
 */
package dev.muster.worker.gang.threads;
