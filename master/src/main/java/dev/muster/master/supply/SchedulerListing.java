package dev.muster.master.supply;

import java.util.List;
import java.util.Set;

/**
 * What a scheduler holds for a run.
 *
 * @param size how many nodes the user has asked the scheduler for; 0 while the user's own job is
 *     ending
 * @param returnable nodes of the user's own job that can be given back
 * @param anchor the node that stays allocated as long as that job; empty if there is none
 * @param requests the oldest first
 * @param excluded hosts that the requests avoid
 */
public record SchedulerListing(
    int size, Set<String> returnable, String anchor, List<Request> requests, Set<String> excluded) {

  /** How far a request has come. */
  public enum State {
    /** A spare that is not scheduled until it is released. */
    HELD,
    QUEUED,
    RUNNING
  }

  /**
   * A request for one node.
   *
   * @param id the scheduler's name for the request, such as {@code job 17}
   * @param node the name under which the node joins the run; empty if that is not known yet
   * @param isCancellable false if later requests have to be cancelled first
   */
  public record Request(String id, State state, String node, boolean isCancellable, Delay delay) {
    /** Creates a request for which the scheduler names no delay. */
    public Request(String id, State state, String node, boolean isCancellable) {
      this(id, state, node, isCancellable, Delay.NONE);
    }
  }

  /**
   * Why a request is still queued.
   *
   * @param reason the scheduler's words; empty if it gives none
   * @param isQuota the run's own nodes count against the limit that the request has reached
   */
  public record Delay(String reason, boolean isQuota) {
    public static final Delay NONE = new Delay("", false);
  }
}
