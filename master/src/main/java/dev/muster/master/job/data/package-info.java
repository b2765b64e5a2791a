/**
 * Answers the ranks' requests for sample ranges and named datasets, by the rules in {@code
 * master.data}.
 */
package dev.muster.master.job.data;
