/**
 * The command lines of other launchers. {@link dev.muster.cli.launchers.LaunchLine} rewrites a line
 * of torchrun, {@code accelerate launch}, {@code deepspeed} or a front end as flags of {@code
 * muster run}, so that Muster starts the ranks itself and no launcher runs inside another. {@link
 * dev.muster.cli.launchers.Shims} brings it the lines of programs that call a launcher from PATH.
 */
package dev.muster.cli.launchers;
