/**
 * The master's entry points: {@link MasterMain} for its process, and {@link Embedded} for a whole
 * run inside the caller's JVM.
 */
package dev.muster.master;
