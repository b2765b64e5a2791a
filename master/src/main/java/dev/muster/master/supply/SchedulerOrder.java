package dev.muster.master.supply;

import java.util.List;

/** What a run asks of its scheduler. */
public sealed interface SchedulerOrder {
  /** Returns a clause for the event. */
  String reason();

  /** Asks for one node that is none of these hosts. */
  record Submit(boolean isHeld, List<String> excluded, String reason) implements SchedulerOrder {}

  /** Lets a held spare be scheduled. */
  record Release(String id, List<String> excluded, String reason) implements SchedulerOrder {}

  /** Withdraws a request; its node, if it has one, leaves as at a preemption. */
  record Cancel(String id, String reason) implements SchedulerOrder {}

  /** Keeps all that the scheduler starts for this run from now on off a host. */
  record KeepOff(String host, String reason) implements SchedulerOrder {}

  /** Returns a node of the user's own job, which has left the run. */
  record GiveBack(String node, String reason) implements SchedulerOrder {}

  /**
   * What came of an order.
   *
   * @param id the id of the request that a {@link Submit} has made
   * @param refusal the scheduler's words; empty if it has obeyed
   */
  record Outcome(SchedulerOrder order, String id, String refusal) {}
}
