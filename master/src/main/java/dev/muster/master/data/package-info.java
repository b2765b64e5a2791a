/**
 * Dynamic data sharding, as pure ledgers: {@link StepRanges} assigns the ranges of a step, and
 * {@link NamedRanges} leases those of named datasets.
 *
 * <p>Nothing here is journaled. No step commits before every rank has computed the ranges it took,
 * so each generation's ledger follows from its start step, and the sample logs record who used
 * what. A group survives a master's restart unless it asks for ranges that the previous master
 * leased. A range from the master costs about 0.65 ms of its CPU time, so ranks of one host use
 * {@code collectives.SharedCounter} instead.
 *
 * <p>For named datasets, ranks exchange what they used at the end of {@code compute}, and {@code
 * apply} writes the same positions on every rank. The first member that asks in a generation
 * initializes the ledger from them. Positions that exceed their tensor are an error before the step
 * commits. A consumer outside the group holds a range only until a rank's step claims it: its own
 * report could arrive after the step was saved, and a restore would lease the range twice. A lease
 * expires with its generation, or when its consumer is silent for the length of a lease.
 *
 * <p>The positions are the replicated tensor {@code muster.positions}, so they match the model
 * after any restore. In the journal or the manifest, they would have to be restored separately.
 */
package dev.muster.master.data;
