package dev.muster.master.job.state;

import dev.muster.master.supply.SchedulerOrder;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.job.Revision;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunState;
import java.util.List;
import java.util.function.Supplier;

/** What only the master's shell can do for a {@code Job}. */
public sealed interface JobAction extends Effects.Action {
  /**
   * Replace the published snapshot (progress.json, JMX).
   *
   * @param view makes it, which costs time with every rank; to be asked while the action is
   *     performed or never, since it reads the core
   */
  record Publish(RunState state, Supplier<Progress> view) implements JobAction {
    public Progress progress() {
      return view.get();
    }
  }

  /** Close the link of a node that was given up; it reconnects and registers anew. */
  record Disconnect(NodeId node) implements JobAction {}

  /**
   * To an operator's request.
   *
   * @param accepted whether it is being done
   * @param text what is being done, or why nothing is
   */
  record Answer(long request, boolean accepted, String text) implements JobAction {}

  /** Record a revision that has trained, for masters that have no journal of it. */
  record KeepRevision(Revision revision) implements JobAction {}

  /** Adds to the run's history what the user has changed after a step. */
  record KeepChange(long step, String text) implements JobAction {}

  /** Carry out the orders, if any, and then list what the scheduler holds for the run. */
  record AskScheduler(long number, List<SchedulerOrder> orders) implements JobAction {}

  /** The run is over: write the result, then end the master. */
  record Finish(Result result) implements JobAction {}
}
