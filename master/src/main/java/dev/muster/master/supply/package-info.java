/**
 * Decides which nodes a run asks its scheduler for, and which it gives back. Pure: {@code
 * master.scheduler} and the simulator carry out the orders.
 *
 * <p>The scheduler's own list is the only record of the requests, and nothing here is journaled. A
 * new leader reads that list before it asks for anything, so it neither doubles nor forgets a
 * request, even if the journal was lost with its predecessor.
 */
package dev.muster.master.supply;
