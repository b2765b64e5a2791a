/**
 * The inside of a worker process: the step loop, self-fencing when the lease expires, saving and
 * restoring, and state transfer between ranks.
 *
 * <p>A worker that waits for its first group warms up its JVM. Its own {@code WorkerLoop} runs
 * against a mock agent ({@code Stage}), which forms a group, revokes it after 6 steps and forms the
 * next. The group ({@code Ensemble}) has three ranks in this process, because one rank never waits
 * or reduces, and two leave the middle of a reduction cold. The trainer's state is restored from a
 * copy afterwards; a state above 64 MiB is not touched. The warm-up ends after 60 steps or 10 s,
 * since it takes CPU from training, and immediately when a real command arrives. Classes that
 * HotSpot first loads during a recovery can invalidate compiled code; {@code
 * -Xlog:jit+compilation=debug,class+load} shows them.
 *
 * <p>A hook for the warm-up would burden every user, and JDK 25's AOT cache is slower with the
 * Vector API's module.
 */
package dev.muster.worker.runtime;
