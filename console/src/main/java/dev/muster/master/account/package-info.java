/**
 * Goodput accounting: assigns every nanosecond of every slot to one class, in O(1) per change, for
 * a drill ({@link Ledger}) and for a real run ({@link RunAccount}), and keeps the history of both.
 *
 * <p>A slot is a place for one worker. The classes of a slot sum to the time from its node's first
 * message to the end of the run. Drills and runs use the same code, so that a prediction can be
 * compared with a measurement. A run's account is computed from {@code events.jsonl} and {@code
 * history.jsonl}, which has these consequences:
 *
 * <ul>
 *   <li><i>slow</i>, <i>checkpoint</i> and <i>unfinished</i> count as <i>productive</i>. So does
 *       all running time of a command that reports no steps.
 *   <li><i>script</i> is the time by which an overdue step has exceeded the usual step time.
 *   <li><i>start</i> includes the time of a restarted script until its first step has ended.
 *   <li><i>overhead</i> is the share of the kept steps that the ranks have measured as Muster's.
 *   <li><i>redone</i> includes the part of a step that a failure interrupted: half a step when the
 *       time of the last commit is unknown.
 *   <li><i>detect</i> and <i>restore</i> are the master's measurements of each recovery.
 *   <li><i>over</i> lasts from the last step, or the request to stop, to the end of the run.
 *   <li><i>down</i> is the time of lost nodes. A drained node stops counting when it leaves.
 *   <li>Time without a master, such as the hours before a run is resumed, is not counted.
 * </ul>
 */
package dev.muster.master.account;
