/**
 * What Muster and its peers cost while nothing fails: {@code muster bench overhead}, {@code peers}
 * and {@code background}. In the first two, a job takes turns with the same work under plain
 * torchrun, so both meet the same machine.
 */
package dev.muster.benchmarks.overhead;
