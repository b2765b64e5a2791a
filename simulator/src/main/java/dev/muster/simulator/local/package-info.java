/**
 * A drill on real processes of one machine beside the same drill in virtual time: which of its
 * faults this place can do, what things cost here, what was predicted and what was measured.
 *
 * <p>Calibration never uses the run that is compared. It waits until step times have settled,
 * because steps are four to six times slower while the workers' code is being compiled. It then
 * takes medians of a warm step (over the two seconds before each kill), the length and slowness of
 * the period after a death, process start, detection, join, restore and first step.
 *
 * <p>Goodput is undisturbed step time x steps / elapsed time, at most 1. Each side uses its own
 * step time; the real run measures it just before its window and whenever no fault was near for ten
 * seconds. Much of what a real run loses is slow steps of new workers: a warm spare is started and
 * connected, but its training code is not compiled yet.
 *
 * <p>Limits of the prediction: each cost is one value, so p90 equals p50 unless faults overlap. A
 * slow first step counts as restoring. Deciding and revoking take the simulated master no time.
 * Slow steps follow only a new group, not the start of a replacement spare. The length of a {@code
 * master-kill} ends when the resuming command is started, which itself takes seconds. Running
 * workers share the cores with starting ones. When a worker dies while its agent is paused, the
 * real side counts the wait as detection and the simulated side as regrouping.
 */
package dev.muster.simulator.local;
