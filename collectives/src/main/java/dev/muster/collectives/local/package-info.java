/**
 * Groups of threads in one JVM: the reference against which the other implementations are tested.
 */
package dev.muster.collectives.local;
