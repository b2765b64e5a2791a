/**
 * Islands to be embedded: actors for the cores of gangs, and devices that are threads, of this JVM
 * or of processes that it starts.
 */
package dev.muster.worker.gang.threads;
