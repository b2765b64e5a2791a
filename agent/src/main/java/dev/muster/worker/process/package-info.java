/**
 * Launching, following and ending operating-system processes, and the warden that ends them when
 * the agent cannot. Linux; knows no actors and no master.
 *
 * <p>A process is announced to the warden before it starts, by the variable {@code MUSTER_LAUNCH},
 * so an agent that is killed right after the fork leaks nothing. {@code PR_SET_PDEATHSIG} is not
 * enough: it reaches only the direct child, and depends on the thread that started it. It also does
 * nothing when the agent is frozen, and containers often lack the permission for {@code
 * cgroup.kill}. Managed workers also watch their lease themselves.
 *
 * <p>{@code DeathWatch} learns of a killed worker from its robust futex, and trusts that only if
 * {@code /proc/PID/stat} already names the fatal signal. The dying process gets the lowest
 * priority, so that its teardown does not compete with the next group. Its process group is killed
 * and forgotten only at the real exit. Running workers at nice 5, an AOT cache, huge pages and a
 * smaller young generation did not shorten recoveries.
 */
package dev.muster.worker.process;
