/** Stable rank assignment after a change of membership, as pure functions. */
package dev.muster.master.rank;
