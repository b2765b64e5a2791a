package dev.muster.master.scheduler;

import dev.muster.master.supply.SchedulerListing;
import dev.muster.master.supply.SchedulerOrder;
import java.io.IOException;
import java.util.Map;

/**
 * The scheduler that has started a run. One thread. An {@link IOException} is a refusal, whose
 * message is shown to the user.
 */
public interface NodeScheduler {
  /** A module that comes with the command; found by {@link java.util.ServiceLoader}. */
  interface Provider {
    /** Takes the variables of a master. */
    NodeScheduler open(Map<String, String> environment) throws IOException;
  }

  /** Returns what it holds for the run, the requests of earlier leaders included. */
  SchedulerListing list() throws IOException;

  /** Returns the id of the request that the order has made; empty for other orders. */
  String obey(SchedulerOrder order) throws IOException;

  /**
   * Leaves nothing behind that waits for the run.
   *
   * @param resumes the scheduler starts the run again
   */
  void end(boolean resumes) throws IOException;
}
