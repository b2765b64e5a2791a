/**
 * The job's core. {@link Job} keeps the journal, {@code JobEventRouter} builds the components and
 * routes each event to one of them, and {@code NodeLiveness} and {@code WorkerLifecycle} track
 * which nodes and workers exist.
 *
 * <p>The sub-packages are layered, and each depends only on those before it: {@code fleet}, {@code
 * state}, {@code saving}, {@code data}, {@code journal}, {@code end}, {@code resume}, {@code
 * group}.
 */
package dev.muster.master.job;
