package dev.muster.protocol.job;

/**
 * How the master is reached and how it watches agents; immutable.
 *
 * @param listen {@code HOST:PORT} of the agent link; port 0 takes a free one
 * @param leaseNs an agent that could not renew for this long stops its ranks; too short: a busy
 *     machine stops itself, too long: a cut-off side lives on and a new generation waits for it
 * @param beatNs between two beats of an agent; too short: needless traffic, too long: a lost host
 *     is noticed late
 * @param lossRule what becomes of a job whose loss is no number
 * @param triesNodes whether nodes of several machines are tried before they train
 * @param trainsMeanwhile whether a group may train with fewer workers until others have taken the
 *     place of those that were lost
 * @param jmx {@code HOST:PORT} for JMX from other machines; empty: none
 * @param traces web address that takes traces of recoveries; empty: none
 * @param maxKillsWithoutProgress in a row, that end the job; 0: no limit and no back-off
 * @param replaceNodes most nodes that a named run may request from its scheduler at a time
 * @param queuedSpares requests that it keeps on hold
 */
public record MasterSettings(
    String listen,
    long leaseNs,
    long beatNs,
    LossRule lossRule,
    boolean triesNodes,
    boolean trainsMeanwhile,
    String jmx,
    String traces,
    int maxKillsWithoutProgress,
    int replaceNodes,
    int queuedSpares) {
  /** The default of {@code muster.job.max-kills-without-progress}. */
  public static final int MAX_KILLS_WITHOUT_PROGRESS = 6;
}
