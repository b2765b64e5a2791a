/**
 * What Muster and its peers cost while nothing fails: {@code muster bench overhead} and {@code
 * peers}. A job takes turns with the same work under plain torchrun, so both meet the same machine.
 */
package dev.muster.benchmarks.overhead;
