package dev.muster.planner.run;

import java.util.List;

/** What the autopilot changes of a run, and why: what was, and what is expected or was found. */
public sealed interface AutopilotChange {
  /** For people and the run's events. */
  String reason();

  /** So many workers train, so many warm spares wait beside them. */
  record Resize(int workers, int spares, String reason) implements AutopilotChange {}

  /** Nodes rest; others take their samples or their ranks. */
  record LeaveOut(List<String> nodes, String reason) implements AutopilotChange {}

  /** They can have ranks again. */
  record TakeBack(List<String> nodes, String reason) implements AutopilotChange {}
}
