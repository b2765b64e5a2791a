package dev.muster.worker.preload;

import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.ScriptStart;

/** Whether the ranks of a job can be forked from a parent, as far as the job itself says. Pure. */
public final class Preload {
  private Preload() {}

  /**
   * In the words of a run's header.
   *
   * @return empty for workers that are no command of the user's
   */
  public static String words(JobSpec.WorkerSpec worker) {
    if (worker.command().isEmpty() || worker.managed() && !worker.ownGroups()) {
      return "";
    }
    if (!ScriptStart.of(worker).preloads()) {
      return "off";
    }
    var command = PythonCommand.of(worker.command());
    return command.forkable() ? "on" : "off: " + command.problem();
  }
}
