package dev.muster.worker.agent;

import dev.muster.protocol.message.ToAgent;

/**
 * Sends every third heartbeat while a script trains undisturbed on its master's own host. No host
 * can be lost there, and exits and hangs are reported without heartbeats. Pure.
 */
final class HeartbeatPace {
  private static final int CALM_AFTER_BEATS = 30;

  /** The master orders a checkpoint four heartbeats ahead of the step that it knows. */
  private static final int STRETCH = 3;

  private static final int PER_LEASE_MIN = 10;

  private final String door;
  private boolean isMasterLocal;
  private boolean hasWitnesses;
  private long generation;
  private long beats; // in that generation

  HeartbeatPace(AgentSettings settings) {
    this.door = settings.door();
  }

  /** Takes the IP address of the master that the next heartbeats go to. */
  void linkedTo(String master) {
    isMasterLocal = door.startsWith("127.") || door.startsWith(master + ":");
  }

  /**
   * This node was asked to probe another host. That host would probe this one after each late
   * heartbeat, and a single lost probe could then end the group.
   */
  void probesOthers() {
    hasWitnesses = true;
  }

  /** Counts a heartbeat, and returns the time until the next. */
  long nextNs(ToAgent.Welcome terms, LocalGroup group) {
    beats = group.active() && group.generation().number() == generation ? beats + 1 : 0;
    generation = group.generation().number();
    boolean alone = isMasterLocal && !hasWitnesses && group.members().size() == group.worldSize();
    boolean calm = alone && terms.job().worker().script() && beats >= CALM_AFTER_BEATS;
    long stretchedNs = STRETCH * terms.beatNs();
    return calm && stretchedNs <= terms.leaseNs() / PER_LEASE_MIN ? stretchedNs : terms.beatNs();
  }
}
